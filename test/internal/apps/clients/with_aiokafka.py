"""The applications of aiokafka, which ../doc.go describes. Each has an event loop of its own."""

import asyncio

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.errors import KafkaError
from applications import VALUE, Application, serve


async def produce(app: Application) -> None:
    async with AIOKafkaProducer(**app.keywords()) as producer:
        for number in app.numbers:
            try:
                await producer.send_and_wait(app.topic, VALUE, str(number).encode())
                app.say("done", number)
            except KafkaError as e:
                app.say("error", repr(e))
            await asyncio.sleep(app.pace)


async def transact(app: Application) -> None:
    async with AIOKafkaProducer(transactional_id=app.name, **app.keywords()) as producer:
        for number in app.numbers:
            async with producer.transaction():
                await producer.send_and_wait(app.topic, VALUE, str(number).encode())
            app.say("done", number)
            await asyncio.sleep(app.pace)


async def consume(app: Application) -> None:
    async with AIOKafkaConsumer(app.topic, group_id=app.group, **app.keywords()) as consumer:
        async for message in consumer:
            app.consumed(message.partition, message.offset)


serve({
    "producer": lambda app: asyncio.run(produce(app)),
    "transactions": lambda app: asyncio.run(transact(app)),
    "group": lambda app: asyncio.run(consume(app)),
})
