"""The applications of kafka-python, which ../doc.go describes."""

import time

import kafka_python_lock  # noqa: F401
from applications import VALUE, Application, serve
from kafka import KafkaConsumer, KafkaProducer
from kafka.errors import KafkaError


def produce(app: Application) -> None:
    producer = KafkaProducer(**app.keywords())
    for number in app.numbers:
        try:
            producer.send(app.topic, VALUE, str(number).encode()).get()
            app.say("done", number)
        except KafkaError as e:
            app.say("error", repr(e))
        time.sleep(app.pace)


def transact(app: Application) -> None:
    producer = KafkaProducer(transactional_id=app.name, **app.keywords())
    try:
        producer.init_transactions()
        for number in app.numbers:
            producer.begin_transaction()
            producer.send(app.topic, VALUE, str(number).encode())
            producer.commit_transaction()
            app.say("done", number)
            time.sleep(app.pace)
    finally:
        producer.close(timeout=0)


def consume(app: Application) -> None:
    consumer = KafkaConsumer(app.topic, group_id=app.group, **app.keywords())
    try:
        for message in consumer:
            app.consumed(message.partition, message.offset)
    finally:
        consumer.close()


serve({"producer": produce, "transactions": transact, "group": consume})
