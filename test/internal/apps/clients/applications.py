"""The applications of librdkafka, which ../doc.go describes.

The arguments are the brokers' addresses, the zone of the cache or nothing, and the milliseconds between two records.
"""

import itertools
import os
import sys
import threading
import time
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

BROKERS = {"bootstrap.servers": sys.argv[1]}
PACE = int(sys.argv[3]) / 1000


def say(line: str) -> None:
    os.write(1, f"{line}\n".encode())


def produce(name: str, settings: dict[str, bool]) -> None:
    def delivered(error: KafkaError | None, message: Message) -> None:
        say(f"{name}: {error}" if error else f"done {name} {message.key().decode()}")

    producer = Producer(BROKERS | settings)
    for number in itertools.count():
        producer.produce(name, os.urandom(2000), str(number), on_delivery=delivered)
        time.sleep(PACE)
        producer.poll(0)


def retry(call: Callable[[], None]) -> None:
    while True:
        try:
            return call()
        except KafkaException as e:
            if not e.args[0].retriable():
                raise


def commit_numbered(producer: Producer, name: str, number: int) -> None:
    producer.produce(name, os.urandom(2000), str(number))
    retry(producer.commit_transaction)


def change_table(producer: Producer, name: str, number: int) -> None:
    producer.produce("table", "v", f"{name}/{number}")
    if number % 2 == 1:
        producer.produce("table", None, f"{name}/{number - 8}")
    if number % 5 == 4:
        producer.flush()
        retry(producer.abort_transaction)
    else:
        retry(producer.commit_transaction)


def transact(name: str, write_and_end: Callable[[Producer, str, int], None]) -> None:
    """Starts over with a new producer after an error, which aborts the open transaction."""
    numbers = itertools.count()
    while True:
        try:
            producer = Producer(BROKERS | {"transactional.id": name})
            retry(producer.init_transactions)
            for number in numbers:
                producer.begin_transaction()
                write_and_end(producer, name, number)
                say(f"done {name} {number}")
                time.sleep(PACE)
        except KafkaException as e:
            say(f"{name}: {e}")


def cache(name: str, zone: str) -> None:
    consumer = Consumer(BROKERS | {"group.id": name, "enable.auto.commit": False, "client.rack": zone})
    consumer.assign([TopicPartition("table", p, 0) for p in consumer.list_topics("table").topics["table"].partitions])
    while True:
        for m in consumer.consume(500, PACE):
            if m.error():
                say(f"{name}: {m.error()}")
            else:
                say(f"row {name} {m.partition()} {m.offset()} {m.key().decode()} {m.value() is None}")


def consume(name: str, in_group: bool, zone: str = "") -> None:
    # The library demands a group id even from a consumer that joins no group and commits nothing.
    consumer = Consumer(BROKERS | {"group.id": name, "enable.auto.commit": in_group, "client.rack": zone})
    if in_group:
        consumer.subscribe(["feed"])
    else:
        consumer.assign([TopicPartition("feed", 0, 0)])
    while True:
        messages = [m for m in consumer.consume(500, PACE) if not m.error()]
        if not messages:
            continue
        try:
            if in_group:
                consumer.commit(messages[-1], asynchronous=False)
            say(f"done {name} {messages[-1].offset()}")
        except KafkaException as e:
            say(f"{name}: {e}")


threading.Thread(target=produce, args=("librdkafka-producer", {})).start()
threading.Thread(target=produce, args=("librdkafka-idempotent", {"enable.idempotence": True})).start()
threading.Thread(target=transact, args=("librdkafka-transactions", commit_numbered)).start()
threading.Thread(target=consume, args=("librdkafka-group", True)).start()
if sys.argv[2]:
    for rack in "abc":
        threading.Thread(target=consume, args=(f"librdkafka-rack-{rack}", False, rack)).start()
    threading.Thread(target=transact, args=("librdkafka-table", change_table)).start()
    threading.Thread(target=cache, args=("librdkafka-cache", sys.argv[2])).start()
consume("librdkafka-consumer", False)
