"""aiokafka."""

import asyncio
import ssl

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.abc import AbstractTokenProvider

import case


class Token(AbstractTokenProvider):
    def __init__(self, text):
        self.text = text

    async def token(self):
        return self.text


def settings(one):
    made = {"bootstrap_servers": one.bootstrap, "security_protocol": one.protocol}
    if one.ca:
        made["ssl_context"] = context = ssl.create_default_context(cafile=one.ca)
        if one.certificate:
            context.load_cert_chain(one.certificate, one.key)
    if one.mechanism:
        made |= {"sasl_mechanism": one.mechanism, "sasl_plain_username": one.user,
                 "sasl_plain_password": one.password}
    if one.token:
        made["sasl_oauth_token_provider"] = Token(one.token)
    return made


async def write_and_read(one):
    async def soon(step):
        try:
            return await asyncio.wait_for(step, one.left_s())
        except asyncio.TimeoutError:
            raise case.Cut("no answer in time") from None

    producer = AIOKafkaProducer(**settings(one))
    try:
        await soon(producer.start())
        await soon(producer.send_and_wait(one.topic, one.value.encode()))
        consumer = AIOKafkaConsumer(one.topic, **settings(one), group_id=one.group,
                                    auto_offset_reset="earliest")
        try:
            await soon(consumer.start())
            while (await soon(consumer.getone())).value != one.value.encode():
                pass
        finally:
            await consumer.stop()
        for _ in one.staying():
            await asyncio.sleep(case.PAUSE_S)
            await soon(producer.send_and_wait(one.topic, one.value.encode()))
    finally:
        # It would wait for what cannot be written any more.
        await asyncio.wait([asyncio.ensure_future(producer.stop())], timeout=1)


case.run(lambda one: asyncio.run(write_and_read(one)))
