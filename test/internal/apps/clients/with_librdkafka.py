"""The applications of librdkafka, which ../doc.go describes."""

import time
from collections.abc import Callable
from typing import Any

from applications import AUTHORITY, PASSWORD, USER, VALUE, Application, serve
from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

RECORDS_PER_TENANT = 50
LONG_PAUSE = 10


def settings(app: Application, own: dict[str, Any]) -> dict[str, Any]:
    login = {
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": AUTHORITY,
        "sasl.mechanisms": "PLAIN",
        "sasl.username": USER,
        "sasl.password": PASSWORD,
    }
    return {"bootstrap.servers": app.bootstrap} | own | (login if AUTHORITY else {})


def produce(app: Application) -> None:
    def delivered(error: KafkaError | None, message: Message) -> None:
        if error:
            app.say("error", error)
        else:
            app.say("done", message.key().decode())
            if app.kind == "tenants" and message.latency() > LONG_PAUSE:
                app.say("error", f"record {message.key().decode()} took {message.latency():.0f} s")

    producer = Producer(settings(app, {"enable.idempotence": app.kind == "idempotent"}))
    for number in app.numbers:
        if app.kind == "tenants" and number % RECORDS_PER_TENANT == 0:
            producer.produce(f"{app.topic}-{number}", VALUE)
        producer.produce(app.topic, VALUE, str(number), on_delivery=delivered)
        due = time.monotonic() + app.pace
        while time.monotonic() < due:
            producer.poll(max(0, due - time.monotonic()))


def retry(call: Callable[[], None]) -> None:
    while True:
        try:
            return call()
        except KafkaException as e:
            if not e.args[0].retriable():
                raise


def commit_numbered(producer: Producer, app: Application, number: int) -> None:
    producer.produce(app.topic, VALUE, str(number))
    retry(producer.commit_transaction)


def change_table(producer: Producer, app: Application, number: int) -> None:
    producer.produce(app.topic, "v", f"{app.name}/{number}")
    if number % 2 == 1:
        producer.produce(app.topic, None, f"{app.name}/{number - 8}")
    if number % 5 == 4:
        producer.flush()
        retry(producer.abort_transaction)
    else:
        retry(producer.commit_transaction)


def transact(app: Application) -> None:
    """Ends at an error. The next producer then aborts the open transaction."""
    write_and_end = change_table if app.kind == "table" else commit_numbered
    producer = Producer(settings(app, {"transactional.id": app.name}))
    retry(producer.init_transactions)
    for number in app.numbers:
        producer.begin_transaction()
        write_and_end(producer, app, number)
        app.say("done", number)
        time.sleep(app.pace)


def without_group(app: Application) -> Consumer:
    # The library demands a group id even from a consumer that joins no group and commits nothing.
    return Consumer(settings(app, {"group.id": app.name, "enable.auto.commit": False, "client.rack": app.zone}))


def poll(app: Application, consumer: Consumer) -> list[Message]:
    messages = consumer.consume(500, app.pace)
    for m in messages:
        if m.error():
            app.say("error", m.error())
    return [m for m in messages if not m.error()]


def cache(app: Application) -> None:
    consumer = without_group(app)
    consumer.assign([TopicPartition(app.topic, p, 0) for p in consumer.list_topics(app.topic).topics[app.topic].partitions])
    while True:
        for m in poll(app, consumer):
            app.say("row", m.partition(), m.offset(), m.key().decode(), m.value() is None)


def consume(app: Application) -> None:
    consumer = without_group(app)
    consumer.assign([TopicPartition(app.topic, 0, 0)])
    while True:
        for m in poll(app, consumer)[-1:]:
            app.say("done", m.offset())


def consume_in_group(app: Application) -> None:
    consumer = Consumer(settings(app, {"group.id": app.group, "group.protocol": "consumer" if app.kind == "group-848" else "classic"}))
    consumer.subscribe([app.topic])
    while True:
        messages = poll(app, consumer)
        for m in messages:
            app.say("read", m.partition(), m.offset())
        if not messages:
            continue
        try:
            consumer.commit(messages[-1], asynchronous=False)
            app.say("done", messages[-1].offset())
        except KafkaException as e:
            app.say("error", e)


serve({
    "producer": produce,
    "idempotent": produce,
    "tenants": produce,
    "transactions": transact,
    "table": transact,
    "cache": cache,
    "consumer": consume,
    "group": consume_in_group,
    "group-848": consume_in_group,
})
