"""Recovers a table of Faust from a changelog, and then prints its values in one line. See ../../../matrix/shapereaders.go."""

import os
import sys

import faust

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
