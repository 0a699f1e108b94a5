"""A temporary Kafka-compatible broker with a schema registry, for tests."""

from walrus_broker.broker import Broker, BrokerError, start_broker

__all__ = ["Broker", "BrokerError", "start_broker"]
