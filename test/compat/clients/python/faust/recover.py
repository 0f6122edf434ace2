"""Recovers a table of Faust from a changelog, and then prints its values in one line. See ../../../matrix/shapereaders.go."""

import asyncio
import os
import sys
from collections.abc import Mapping

import faust
from faust.transport.drivers.aiokafka import Consumer
from faust.types import TP

fausts_highwaters = Consumer.highwaters


async def known_highwaters(consumer: Consumer, *partitions: TP) -> Mapping[TP, int]:
    """Waits until the ends of the partitions are known.

    With exactly-once processing, Faust takes them from the last fetch. If none has been answered yet, it takes the changelog for
    empty. That also happens on Apache Kafka, and has nothing to do with the shape of the log.
    """
    while None in (ends := await fausts_highwaters(consumer, *partitions)).values():
        await asyncio.sleep(0.05)
    return ends


Consumer.highwaters = known_highwaters

_, address, topic, group = sys.argv[1:]
# Faust reads only committed records if, and only if, it processes exactly once.
guarantee = "exactly_once" if os.environ["COMPAT_ISOLATION"] == "read_committed" else "at_least_once"
app = faust.App(group, broker=f"kafka://{address}", store="memory://", web_enabled=False, topic_partitions=1,
                key_serializer="raw", value_serializer="raw", processing_guarantee=guarantee, stream_recovery_delay=0)
changelog = app.topic(topic, key_type=bytes, value_type=bytes, allow_empty=True)
table = app.Table("table", key_type=bytes, value_type=bytes, changelog_topic=changelog)


@app.agent(app.topic(f"{group}-input", internal=True))
async def process(stream: faust.StreamT) -> None:
    """A worker gets the partitions of a table together with those of a stream."""
    async for _ in stream:
        pass


@table.on_recover
async def recovered() -> None:
    print(",".join(sorted(value.decode() for value in table.values())), flush=True)


worker = faust.Worker(app, loglevel="warning", logfile=sys.stderr, quiet=True, redirect_stdouts=False)
worker.spinner = None
worker.execute_from_commandline()
