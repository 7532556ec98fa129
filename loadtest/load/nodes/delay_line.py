"""A network device that returns each packet after a fixed time. It needs no netem, which some kernels lack.

Run as `delay_line.py DEVICE MILLISECONDS` in the router's namespace. Prints `ready` when the device exists, and ends
with its standard input.
"""

import fcntl
import os
import select
import struct
import sys
import time
from collections import deque
from contextlib import suppress
from pathlib import Path

# From linux/if_tun.h.
_TUNSETIFF, _TUNSETOFFLOAD = 0x400454CA, 0x400454D0
_IFF_TUN, _IFF_NO_PI, _IFF_VNET_HDR = 0x0001, 0x1000, 0x4000
_TUN_F_CSUM, _TUN_F_TSO4 = 0x01, 0x02

_PACKET_MAX_BYTES = 65_536 + 64  # with the header that describes the offloads
_HELD_MAX = 20_000  # packets; more wait in the queue of the device, which counts its drops
_PAUSE = 0.02  # of the delay; waking up for each packet costs more processor time than moving it
_NICENESS = -15  # busy programs on the hosts must not make the delay longer


def open_device(name: str) -> int:
    """Create a TUN device. TCP data passes it in pieces of up to 64 KB, which saves most system calls."""
    device = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(
        device, _TUNSETIFF, struct.pack("16sH22x", name.encode(), _IFF_TUN | _IFF_NO_PI | _IFF_VNET_HDR)
    )
    fcntl.ioctl(device, _TUNSETOFFLOAD, _TUN_F_CSUM | _TUN_F_TSO4)
    return device


def delay_packets(device: int, delay_s: float) -> None:
    """Write each packet back `delay_s` after it was read, in order, until the standard input ends."""
    held: deque[tuple[float, bytes]] = deque()  # with the time at which each is due
    parent = sys.stdin.fileno()
    while True:
        wait_s = max(0.0, held[0][0] - time.monotonic()) if held else None
        readable, _, _ = select.select(
            [parent, device] if len(held) < _HELD_MAX else [parent], [], [], wait_s
        )
        if parent in readable:
            return
        with suppress(BlockingIOError):
            while readable and len(held) < _HELD_MAX:
                held.append((time.monotonic() + delay_s, os.read(device, _PACKET_MAX_BYTES)))
        now_s = time.monotonic()
        while held and held[0][0] <= now_s:
            os.write(device, held.popleft()[1])
        time.sleep(_PAUSE * delay_s)


def main(name: str, delay_ms: float) -> None:
    """Create the device and serve it."""
    device = open_device(name)
    with suppress(OSError):
        os.nice(_NICENESS)
        Path("/proc/self/autogroup").write_text(
            str(_NICENESS)
        )  # the kernel may schedule each session as a whole
    os.write(sys.stdout.fileno(), b"ready\n")
    delay_packets(device, delay_ms / 1000)


if __name__ == "__main__":
    main(sys.argv[1], float(sys.argv[2]))
