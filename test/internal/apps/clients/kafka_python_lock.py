"""Importing this module lets several clients of kafka-python 3.0.12 start at once in one process.

The library compiles the decoder of a message when it first needs it, and changes shared state meanwhile. If two threads do that at once,
it can keep a decoder that always raises a TypeError. All clients of the process then fail with "Unable to bootstrap", on any broker.
"""

import threading
from collections.abc import Callable
from typing import Any

from kafka.protocol.schemas.fields.struct import StructField

LOCK = threading.RLock()
get_decoder = StructField.compiled_decode_from


def get_decoder_with_lock(*args: Any, **keywords: Any) -> Callable[..., Any]:
    with LOCK:
        return get_decoder(*args, **keywords)


StructField.compiled_decode_from = get_decoder_with_lock
