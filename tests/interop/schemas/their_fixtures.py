"""A plugin of pytest with which the tests of confluent-kafka-python use only the given node."""

import os
import sys
import types
from typing import Any

# The tests import Trivup, which downloads and starts a cluster. With this empty module they cannot do that.
trivup = types.ModuleType("trivup.clusters.KafkaCluster")
vars(trivup)["KafkaCluster"] = None
sys.modules[trivup.__name__] = trivup


def pytest_configure() -> None:
    from confluent_kafka.schema_registry import AsyncSchemaRegistryClient
    from tests.integration.cluster_fixture import ByoFixture

    def async_schema_registry(_fixture: Any, conf: dict[str, Any] | None = None) -> Any:
        return AsyncSchemaRegistryClient({"url": os.environ["SR_URL"], **(conf or {})})

    # Their fixture for an existing cluster has only the synchronous client.
    ByoFixture.async_schema_registry = async_schema_registry
