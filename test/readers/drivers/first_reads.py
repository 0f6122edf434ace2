"""The driver of the client that the first argument names, as ../doc.go describes."""

import asyncio
import os
import sys
import threading
import time
from contextlib import closing

CLIENT, BROKERS = sys.argv[1:]
SMALL_FETCH = 1024
POLL_MS = 500


class Request:
    """One read, which runs in a thread of its own."""

    def __init__(self, name: str, topic: str, isolation: str, rack: str, pause_ms: str, slow_ms: str) -> None:
        self.name = name
        self.topic = topic
        self.isolation = isolation
        self.rack = rack
        self.pause = int(pause_ms) / 1000
        self.slow = int(slow_ms) > 0
        self.slow_until = time.monotonic() + int(slow_ms) / 1000
        self.begun = False
        self.stopped = False

    def deliver(self, offset: int, key: bytes, value: bytes | None) -> None:
        self.begun = True
        self.print(f"record {offset} {key.hex()} {(value or b'').hex()}")
        if time.monotonic() < self.slow_until:
            time.sleep(self.pause)

    def report(self, error: object) -> None:
        self.print(f"error {error!r}")
        time.sleep(0.2)

    def print(self, text: str) -> None:
        # A single write keeps the lines of the threads apart.
        os.write(sys.stdout.fileno(), f"{self.name} {text}\n".encode())

    def settings(self) -> dict[str, object]:
        """Returns the settings under the names of kafka-python and aiokafka."""
        settings: dict[str, object] = {
            "bootstrap_servers": BROKERS,
            "auto_offset_reset": "earliest",
            "isolation_level": self.isolation,
            "client_rack": self.rack,
        }
        if self.slow:
            settings["max_partition_fetch_bytes"] = SMALL_FETCH
        return settings


def with_librdkafka(request: Request) -> None:
    from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

    settings = {name.replace("_", "."): value for name, value in request.settings().items()}
    settings |= {"group.id": "never-joined", "enable.auto.commit": False}
    if request.slow:
        settings |= {"queued.min.messages": 1, "fetch.queue.backoff.ms": 10}
    with closing(Consumer(settings)) as consumer:
        consumer.assign([TopicPartition(request.topic, 0, OFFSET_BEGINNING)])
        while not request.stopped:
            message = consumer.poll(POLL_MS / 1000)
            if message is None:
                continue
            if message.error():
                request.report(message.error())
            else:
                request.deliver(message.offset(), message.key(), message.value())


def with_kafka_python(request: Request) -> None:
    import kafka_python_lock  # noqa: F401
    from kafka import KafkaConsumer, TopicPartition
    from kafka.errors import KafkaError

    partition = TopicPartition(request.topic, 0)
    with closing(KafkaConsumer(**request.settings())) as consumer:
        consumer.assign([partition])
        while not request.stopped:
            try:
                for record in consumer.poll(timeout_ms=POLL_MS).get(partition, []):
                    request.deliver(record.offset, record.key, record.value)
            except KafkaError as error:
                request.report(error)


async def with_aiokafka(request: Request) -> None:
    from aiokafka import AIOKafkaConsumer, TopicPartition
    from aiokafka.errors import KafkaError

    partition = TopicPartition(request.topic, 0)
    async with AIOKafkaConsumer(**request.settings()) as consumer:
        consumer.assign([partition])
        while not request.stopped:
            try:
                for record in (await consumer.getmany(timeout_ms=POLL_MS)).get(partition, []):
                    request.deliver(record.offset, record.key, record.value)
            except KafkaError as error:
                request.report(error)


def consume(request: Request) -> None:
    """Replaces a consumer that fails before its first record. A later failure leaves the read unfinished."""
    while not request.stopped and not request.begun:
        try:
            if CLIENT == "librdkafka":
                with_librdkafka(request)
            elif CLIENT == "kafka-python":
                with_kafka_python(request)
            else:
                asyncio.run(with_aiokafka(request))
        except Exception as error:
            request.report(error)


def serve() -> None:
    running: dict[str, Request] = {}
    for line in sys.stdin:
        command, name, *arguments = line.split()
        if command == "stop":
            running.pop(name).stopped = True
        else:
            running[name] = Request(name, *arguments)
            threading.Thread(target=consume, args=[running[name]], daemon=True).start()


serve()
