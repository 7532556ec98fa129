"""Makes TCP ports of the hosts available as Unix sockets, which can be opened from other network namespaces.

Run as `unix_relay.py FOLDER ADDRESS:PORT…` in the router's namespace. The name of each socket is its address. Ends with
its standard input.
"""

import asyncio
import os
import sys
from contextlib import suppress
from pathlib import Path

CONNECT_TIMEOUT_S = 2.0


async def copy(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
    """Copy data until the source ends, then close the target."""
    with suppress(ConnectionError):
        while data := await source.read(65_536):
            target.write(data)
            await target.drain()
    target.close()


async def listen(folder: Path, address: str) -> None:
    """Relay connections from the Unix socket to this address."""
    host, _, port = address.partition(":")

    async def relay(client_reader: asyncio.StreamReader, client_writer: asyncio.StreamWriter) -> None:
        try:
            async with asyncio.timeout(CONNECT_TIMEOUT_S):
                reader, writer = await asyncio.open_connection(host, int(port))
        except OSError:  # includes the timeout
            client_writer.close()
            return
        await asyncio.gather(copy(client_reader, writer), copy(reader, client_writer))

    await asyncio.start_unix_server(relay, folder / address)


async def main(folder: Path, addresses: list[str]) -> None:
    """Listen for all addresses, and then create the file `ready`."""
    for address in addresses:
        await listen(folder, address)
    (folder / "ready").touch()
    await asyncio.to_thread(os.read, sys.stdin.fileno(), 1)


if __name__ == "__main__":
    asyncio.run(main(Path(sys.argv[1]), sys.argv[2:]))
