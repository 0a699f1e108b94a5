"""The fixture `walrus`. pytest loads this module by itself when the wheel is installed."""

from collections.abc import Iterator

import pytest

from walrus_broker.broker import Broker, start_broker


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line(
        "markers",
        "walrus(topics={NAME: PARTITIONS}, flags=[FLAG]): the topics and flags of the broker in the fixture walrus",
    )


@pytest.fixture
def walrus(request: pytest.FixtureRequest) -> Iterator[Broker]:
    """A Kafka-compatible broker for this test alone: see its bootstrap_servers, registry_url and admin_url."""
    marker = request.node.get_closest_marker("walrus")
    if marker and marker.args:
        raise TypeError('the marker walrus takes only named arguments, as in walrus(topics={"orders": 3})')
    options = marker.kwargs if marker else {}
    with start_broker(**options) as broker:
        yield broker
