"""kafka-python."""

import time

from kafka import KafkaConsumer, KafkaProducer
from kafka.net.sasl.oauth import AbstractTokenProvider

import case


class Token(AbstractTokenProvider):
    def __init__(self, text):
        self.text = text

    def token(self):
        return self.text


def settings(one):
    made = {
        "bootstrap_servers": one.bootstrap,
        "security_protocol": one.protocol,
        # Until then it tries again whatever the answer was, and only its log says why.
        "bootstrap_timeout_ms": int(one.left_s() / 3 * 1000),
    }
    if one.ca:
        made["ssl_cafile"] = one.ca
    if one.certificate:
        made |= {"ssl_certfile": one.certificate, "ssl_keyfile": one.key}
    if one.mechanism:
        made |= {"sasl_mechanism": one.mechanism, "sasl_plain_username": one.user,
                 "sasl_plain_password": one.password}
    if one.token:
        made["sasl_oauth_token_provider"] = Token(one.token)
    return made


def write(one, producer):
    producer.send(one.topic, one.value.encode()).get(timeout=one.left_s())


def attempt(one):
    producer = KafkaProducer(**settings(one), max_block_ms=int(one.left_s() * 1000))
    try:
        write(one, producer)
        consumer = KafkaConsumer(one.topic, **settings(one), group_id=one.group,
                                 auto_offset_reset="earliest")
        try:
            # It may join before it has asked for the topic, and then assigns itself no partition.
            consumer.partitions_for_topic(one.topic)
            while not any(record.value == one.value.encode()
                          for records in consumer.poll(100).values() for record in records):
                one.left_s()
        finally:
            consumer.close()
        for _ in one.staying():
            time.sleep(case.PAUSE_S)
            write(one, producer)
    finally:
        producer.close(timeout=0)


case.run(attempt)
