"""Starts the image with Testcontainers, prints its address, and stops it when the input ends."""

import sys

from testcontainers.community.kafka import KafkaContainer


def main(mode: str) -> None:
    container = KafkaContainer("kbroker-cp:8.0.0")
    with container.with_kraft() if mode == "kraft" else container as kafka:
        print(kafka.get_bootstrap_server(), flush=True)
        sys.stdin.read()


main(sys.argv[1])
