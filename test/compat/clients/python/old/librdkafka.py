"""Drives librdkafka as ../../../matrix/oldclients.go describes.

The Python module in the wheel needs an interpreter of its own age, so this program calls the wheel's C library directly.
"""

import glob
import os
import sys
from ctypes import CDLL, POINTER, Structure, c_char_p, c_int, c_size_t, c_void_p, create_string_buffer, string_at

PRODUCER, CONSUMER, ANY_PARTITION, COPY_PAYLOAD = 0, 1, -1, 2


class Message(Structure):
    """The first fields of rd_kafka_message_t."""

    _fields_ = [("err", c_int), ("topic", c_void_p), ("partition", c_int), ("payload", c_void_p), ("len", c_size_t)]


class Handle(c_void_p):
    """A pointer that ctypes does not turn into an integer, which it would pass on in 32 bits."""


wheel, action, address, topic, option = sys.argv[1:]
rd = CDLL(glob.glob(os.path.join(wheel, "confluent_kafka.libs", "librdkafka*"))[0])
for function in rd.rd_kafka_conf_new, rd.rd_kafka_new, rd.rd_kafka_topic_new, rd.rd_kafka_topic_partition_list_new:
    function.restype = Handle
rd.rd_kafka_consumer_poll.restype = POINTER(Message)
rd.rd_kafka_err2str.restype = c_char_p


def check(code):
    if code:
        sys.exit(rd.rd_kafka_err2str(code).decode())


def new_client(kind, settings):
    settings["bootstrap.servers"] = address
    if "COMPAT_CA" in os.environ:
        settings.update({"security.protocol": "SASL_SSL", "ssl.ca.location": os.environ["COMPAT_CA"], "sasl.mechanism": "PLAIN",
                         "sasl.username": os.environ["COMPAT_USER"], "sasl.password": os.environ["COMPAT_PASSWORD"]})
    conf, problem = rd.rd_kafka_conf_new(), create_string_buffer(512)
    for key, value in settings.items():
        if rd.rd_kafka_conf_set(conf, key.encode(), value.encode(), problem, c_size_t(len(problem))):
            sys.exit(problem.value.decode())
    return rd.rd_kafka_new(kind, conf, problem, c_size_t(len(problem))) or sys.exit(problem.value.decode())


def produce():
    producer = new_client(PRODUCER, {"compression.type": option, "linger.ms": "50"})
    target = rd.rd_kafka_topic_new(producer, topic.encode(), None)
    for line in sys.stdin.buffer.read().splitlines():
        if rd.rd_kafka_produce(target, ANY_PARTITION, COPY_PAYLOAD, line, c_size_t(len(line)), None, c_size_t(0), None):
            check(rd.rd_kafka_last_error())
    check(rd.rd_kafka_flush(producer, 60_000))


def consume():
    consumer = new_client(CONSUMER, {"group.id": option, "auto.offset.reset": "earliest", "auto.commit.interval.ms": "200"})
    check(rd.rd_kafka_poll_set_consumer(consumer))
    topics = rd.rd_kafka_topic_partition_list_new(1)
    rd.rd_kafka_topic_partition_list_add(topics, topic.encode(), ANY_PARTITION)
    check(rd.rd_kafka_subscribe(consumer, topics))
    while True:
        if message := rd.rd_kafka_consumer_poll(consumer, 200):
            check(message.contents.err)
            print(string_at(message.contents.payload, message.contents.len).decode(), flush=True)
            rd.rd_kafka_message_destroy(message)


produce() if action == "produce" else consume()
