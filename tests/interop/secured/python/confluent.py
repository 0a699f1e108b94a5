"""confluent-kafka, which is librdkafka. It reconnects for ever; an application that wants to know
why it waits listens to the error events."""

import logging
import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer

import case

#: It says there why a connection ended.
log = logging.getLogger("librdkafka")
log.setLevel(logging.INFO)


def settings(one, errors):
    made = {
        "bootstrap.servers": one.bootstrap,
        "broker.address.family": "v4",
        "security.protocol": one.protocol,
        "error_cb": errors.append,
        "logger": log,
    }
    if one.ca:
        made["ssl.ca.location"] = one.ca
    if one.certificate:
        made |= {"ssl.certificate.location": one.certificate, "ssl.key.location": one.key}
    if one.token:
        made |= {"sasl.mechanism": one.mechanism,
                 "oauth_cb": lambda _: (one.token, time.time() + 3600)}
    elif one.mechanism:
        made |= {"sasl.mechanism": one.mechanism, "sasl.username": one.user,
                 "sasl.password": one.password}
    return made


def raise_first(errors):
    """That no broker is left says nothing that the errors before it did not."""
    for error in errors:
        if error.code() != KafkaError._ALL_BROKERS_DOWN:
            raise KafkaException(error)


def write(one, producer, errors):
    answers = []
    producer.produce(one.topic, one.value, on_delivery=lambda error, _: answers.append(error))
    while not answers:
        producer.poll(min(0.1, one.left_s()))
        raise_first(errors)
    if answers[0]:
        raise KafkaException(answers[0])


def read(one, consumer, errors):
    consumer.subscribe([one.topic])
    while True:
        message = consumer.poll(min(0.1, one.left_s()))
        raise_first(errors)
        if message and message.error():
            raise KafkaException(message.error())
        if message and message.value() == one.value.encode():
            return


def attempt(one):
    errors = []
    producer = Producer(settings(one, errors))
    try:
        write(one, producer, errors)
        consumer = Consumer({**settings(one, errors), "group.id": one.group,
                             "auto.offset.reset": "earliest"})
        try:
            read(one, consumer, errors)
        finally:
            consumer.close()
        for _ in one.staying():
            time.sleep(case.PAUSE_S)
            write(one, producer, errors)
    finally:
        producer.purge()


case.run(attempt)
