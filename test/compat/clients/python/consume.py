"""Consumes with the client that the first argument names, as ../../matrix/shapereaders.go describes."""

import importlib
import os
import sys

# librdkafka reports this if a commit has nothing new.
NO_OFFSET = -168


def consume(name: str, _action: str, address: str, topic: str, group: str) -> None:
    client = importlib.import_module("with_" + name).Client(address)
    consumer = client.consumer(group=group, committed=os.environ["COMPAT_ISOLATION"] == "read_committed")
    consumer.subscribe(topic)
    begun = False
    while True:
        for record in consumer.poll():
            print((record.value or b"").decode(), flush=True)
            begun = True
        try:
            if begun:
                consumer.commit()
        except Exception as error:
            if client.code(error) != NO_OFFSET:
                raise


consume(*sys.argv[1:])
