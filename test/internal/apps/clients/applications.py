"""What the Python programs share: the input and the output that ../doc.go describes."""

import itertools
import os
import ssl
import sys
import threading
import time
from collections.abc import Callable
from typing import Any

AUTHORITY = os.environ.get("APPS_CA")
USER, PASSWORD = "app", "app-secret"
VALUE = os.urandom(2000)


class Application:
    def __init__(self, line: str) -> None:
        self.kind, self.name, self.topic, self.group, zone, self.bootstrap, pace = line.split()
        self.zone = "" if zone == "-" else zone
        self.pace = int(pace) / 1000
        self.numbers = itertools.count()

    def say(self, word: str, *fields: object) -> None:
        line = " ".join(str(field) for field in (word, self.name, *fields))
        os.write(1, line.replace("\n", " ").encode() + b"\n")

    def consumed(self, partition: int, offset: int) -> None:
        self.say("read", partition, offset)
        self.say("done", offset)

    def keywords(self) -> dict[str, Any]:
        """Returns the arguments with which kafka-python and aiokafka reach the brokers."""
        keywords: dict[str, Any] = {"bootstrap_servers": self.bootstrap.split(",")}
        if AUTHORITY:
            keywords |= {
                "security_protocol": "SASL_SSL",
                "ssl_context": ssl.create_default_context(cafile=AUTHORITY),
                "sasl_mechanism": "PLAIN",
                "sasl_plain_username": USER,
                "sasl_plain_password": PASSWORD,
            }
        return keywords


Work = Callable[[Application], None]


def keep_running(work: Work, application: Application) -> None:
    while True:
        try:
            work(application)
        except Exception as e:
            cause = f", caused by {e.__cause__!r}" if e.__cause__ else ""
            application.say("crash", repr(e) + cause)
        time.sleep(application.pace)


def serve(kinds: dict[str, Work]) -> None:
    for line in sys.stdin:
        application = Application(line)
        threading.Thread(target=keep_running, args=(kinds[application.kind], application), daemon=True).start()
