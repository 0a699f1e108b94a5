"""Runs commands only if docs/second-site.md shows them, so that a case proves the page."""

import re
import shlex

import brokers
from sites import Site

PAGE = brokers.ROOT / "docs" / "second-site.md"


def follow(site: Site, line: str) -> str:
    return site.ctl(shown(line))


def shown(line: str) -> str:
    """Returns the line if the page has the command, and each flag beside it or as a word of its own."""
    text = PAGE.read_text().replace("\\\n", " ")
    # Readers do not see the scripts that prepare the samples.
    text = re.sub(r"<!--.*?-->", "", text, flags=re.DOTALL)
    words = shlex.split(line)
    samples = re.findall(rf"walrusctl (?:--context \w+ )?{words[0]} {words[1]}\b[^`\n]*", text)
    assert samples, f"{PAGE.name} does not show: walrusctl {line}"
    # A reader answers the question that `--yes` spares a script.
    flags = {"--yes", *" ".join(samples).split(), *re.findall(r"`(--[\w-]+)`", text)}
    missing = [word for word in words if word.startswith("--") and word not in flags]
    assert not missing, f"{PAGE.name} does not show {missing} for: walrusctl {line}"
    return line
