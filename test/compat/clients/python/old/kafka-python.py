"""Drives kafka-python 1.4 as ../../../matrix/oldclients.go describes."""

import os
import sys

from kafka import KafkaConsumer, KafkaProducer

action, address, topic, option = sys.argv[1:]
settings = {"bootstrap_servers": address, "api_version": tuple(map(int, os.environ["COMPAT_PROTOCOL"].split(".")))}
if "COMPAT_CA" in os.environ:
    settings.update(security_protocol="SASL_SSL", ssl_cafile=os.environ["COMPAT_CA"], sasl_mechanism="PLAIN",
                    sasl_plain_username=os.environ["COMPAT_USER"], sasl_plain_password=os.environ["COMPAT_PASSWORD"])

if action == "produce":
    producer = KafkaProducer(compression_type=None if option == "none" else option, acks="all", linger_ms=50, **settings)
    for future in [producer.send(topic, line) for line in sys.stdin.buffer.read().splitlines()]:
        future.get()
else:
    for message in KafkaConsumer(topic, group_id=option, auto_offset_reset="earliest", auto_commit_interval_ms=200, **settings):
        print((message.value or b"").decode(), flush=True)
