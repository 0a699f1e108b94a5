"""The fixture `walrus`. pytest loads this module by itself when the wheel is installed."""

from collections.abc import Iterator
from typing import Any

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
    options: dict[str, Any] = {}
    # The markers of the test come first, and then those of its class and its module.
    for marker in request.node.iter_markers("walrus"):
        if marker.args:
            raise TypeError('the marker walrus takes only named arguments, as in walrus(topics={"orders": 3})')
        options = {**marker.kwargs, **options}
    with start_broker(**options) as broker:
        yield broker
