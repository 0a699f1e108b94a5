"""Decides whether a page shows what a command has printed.

Words must be equal. What differs from run to run does not count: numbers with their units, ids,
the width of columns, and the order of lines.
"""

import collections
import re

OMITTED = "..."
UNIT = r"(?:[KMGT]iB|B|[µunm]s|s|min|m|h|d|k|M|%)"
VARIABLE = [
    # UUIDs, the ids of plans, and serial numbers.
    (r"\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\b[0-9a-fA-F]{8,}\b", "#"),
    # The ids of clusters and topics are 22 characters of Base64.
    (r"(?<![\w-])(?=[\w-]*[A-Z])(?=[\w-]*[a-z])[\w-]{22}(?![\w-])", "#"),
    (r"\d+(?:[.,:]\d+)*", "#"),
    (rf"#(?: ?{UNIT}(?![A-Za-z]))?(?: ?# ?{UNIT}(?![A-Za-z]))*", "#"),
    # One run has "1 record" where another has "2 records".
    (r"(# [a-z]+?)(?:e?s|e)?\b", r"\1"),
    (r"\s+", " "),
]


def shape(line: str) -> str:
    for pattern, replacement in VARIABLE:
        line = re.sub(pattern, replacement, line)
    return line.strip()


def differences(shown: list[str], printed: list[str]) -> list[str]:
    """The lines that only one side has. With a line `...`, the page may show fewer."""
    wanted = [line for line in shown if line.strip() != OMITTED]
    found = [f"only on the page: {line}" for line in surplus(wanted, printed)]
    if len(wanted) == len(shown):
        found += [f"only printed:     {line}" for line in surplus(printed, wanted)]
    return found


def surplus(lines: list[str], others: list[str]) -> list[str]:
    available = collections.Counter(shape(line) for line in others)
    found = []
    for line in lines:
        if available[shape(line)] > 0:
            available[shape(line)] -= 1
        elif line.strip():
            found.append(line)
    return found
