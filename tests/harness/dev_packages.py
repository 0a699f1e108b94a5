"""The Python packages with which `walrusd --dev` is tested and measured."""

import pathlib
import sys

import brokers
import fetched


def directory() -> pathlib.Path:
    """A directory for the module path that has the packages. They are fetched once."""
    requirements = brokers.HERE / "dev_packages.txt"

    def install(target: pathlib.Path) -> None:
        fetched.setup([sys.executable, "-m", "pip", "install", "-q", "--disable-pip-version-check",
                       "--target", str(target), "-r", str(requirements)])

    return fetched.once(brokers.CACHE / f"dev-packages-{sys.implementation.cache_tag}", [requirements], install)
