"""Requests to the Linux kernel, by netlink(7)."""

import os
import socket
import struct
from collections.abc import Iterator

_TIMEOUT_S = 5.0
_MESSAGE = struct.Struct("=IHH8x")  # length, type, flags
_ATTRIBUTE = struct.Struct("=HH")  # length, type
_STATUS = struct.Struct("=i")
_NLMSG_MIN_TYPE = 16  # lower types are those of netlink itself


def request(protocol: int, kind: int, flags: int, body: bytes) -> Iterator[bytes]:
    """Send a message to the kernel, and yield those of its answer. Raises OSError if it refuses."""
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, protocol) as kernel:
        kernel.settimeout(_TIMEOUT_S)
        kernel.send(_MESSAGE.pack(_MESSAGE.size + len(body), kind, flags) + body)
        while True:
            for answer_kind, answer in _records(kernel.recv(65536), _MESSAGE):
                if answer_kind >= _NLMSG_MIN_TYPE:
                    yield answer
                elif code := -_STATUS.unpack_from(answer)[0]:
                    raise OSError(code, os.strerror(code))
                else:
                    return


def _records(data: bytes, header: struct.Struct) -> Iterator[tuple[int, bytes]]:
    """Type and contents of messages or attributes, each of which is padded to four bytes."""
    while data:
        length, kind, *_ = header.unpack_from(data)
        yield kind, data[header.size : length]
        data = data[length + -length % 4 :]


def decode_attributes(data: bytes) -> dict[int, bytes]:
    """The contents of attributes by their types."""
    return dict(_records(data, _ATTRIBUTE))


def encode_attributes(attributes: dict[int, bytes]) -> bytes:
    """The reverse of `decode_attributes`."""
    return b"".join(
        _ATTRIBUTE.pack(_ATTRIBUTE.size + len(value), kind) + value + bytes(-len(value) % 4)
        for kind, value in attributes.items()
    )
