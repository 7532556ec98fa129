"""zstd compression with the dictionary that is part of the package, and a limit for the decompressed size."""

import functools
import hashlib
import pkgutil
from collections.abc import Callable

import zstandard

from edge.wire.errors import DecodeError, Drop

INFLATED_MAX_BYTES = 64 * 1024
LEVEL = 9  # for small payloads: 6% smaller than level 3, for some microseconds more
FAST_LEVEL = 3  # for the others: 15% larger than level 9, in a fifth of the time
_SMALL_BYTES = 1024
_FORMAT = zstandard.FORMAT_ZSTD1_MAGICLESS  # saves four bytes; the frame header already says what follows
_SIZE_UNKNOWN = 2**64 - 1
_DEFAULT_DICTIONARY = pkgutil.get_data(__package__, "traffic.zdict") or b""


class Compressor:
    """Compresses and decompresses payloads with one dictionary. Not thread-safe.

    The trained zstd `dictionary` is the same at both ends, and may be empty. The default is the one in the package.
    """

    def __init__(self, dictionary: bytes = _DEFAULT_DICTIONARY) -> None:
        # 1 to 255, because 0 marks an uncompressed payload.
        self.dictionary_id = hashlib.blake2b(dictionary, digest_size=1).digest()[0] or 1
        data = zstandard.ZstdCompressionDict(dictionary) if dictionary else None
        self._compress_small, self._compress = (_compressor(data, level) for level in (LEVEL, FAST_LEVEL))
        self._decompress = zstandard.ZstdDecompressor(
            dict_data=data, format=_FORMAT, max_window_size=2 * INFLATED_MAX_BYTES
        ).decompress

    def compress(self, payload: bytes) -> bytes | None:
        """Return the compressed payload, or None if it would not be smaller."""
        block = (self._compress_small if len(payload) < _SMALL_BYTES else self._compress)(payload)
        return block if len(block) < len(payload) else None

    def decompress(self, block: bytes) -> bytes:
        """Return the payload of a compressed block.

        Raises:
            DecodeError: the block is damaged or larger than `INFLATED_MAX_BYTES` when decompressed.
        """
        try:
            # The library allocates the size that a block declares, so it must be checked first.
            declared = zstandard.get_frame_parameters(block, format=_FORMAT).content_size
            if declared not in (0, _SIZE_UNKNOWN) and declared > INFLATED_MAX_BYTES:
                raise DecodeError(Drop.INFLATE)
            return self._decompress(block, max_output_size=INFLATED_MAX_BYTES)
        except zstandard.ZstdError:
            raise DecodeError(Drop.INFLATE) from None


def _compressor(dictionary: zstandard.ZstdCompressionDict | None, level: int) -> Callable[[bytes], bytes]:
    parameters = zstandard.ZstdCompressionParameters.from_level(
        level, format=_FORMAT, write_content_size=0, write_dict_id=0, write_checksum=0
    )
    return zstandard.ZstdCompressor(dict_data=dictionary, compression_params=parameters).compress


@functools.cache
def default_compressor() -> Compressor:
    """Return the compressor with the default dictionary. All nodes in a process share it to save memory."""
    return Compressor()
