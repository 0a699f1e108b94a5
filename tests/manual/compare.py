"""Decides whether a page shows what a command has printed.

Words must be equal. What differs from run to run does not count: numbers with their units, ids,
the width of columns, the order of lines, and lines that depend on the machine or its speed.
"""

import collections
import re

OMITTED = "..."
UNIT = r"(?:[KMGT]iB|B|[µunm]s|s|min|m|h|d|k|M|%|(?:second|minute|hour|day)s?)"
VARIABLE = [
    # The ids of clusters and topics are 22 characters of Base64. Rarely, all letters have one case.
    (r"(?<=cluster )[\w-]{22}(?![\w-])", "#"),
    (r"(?<![\w-])(?=[\w-]*[A-Z])(?=[\w-]*[a-z])[\w-]{22}(?![\w-])", "#"),
    # UUIDs, the ids of plans, and serial numbers.
    (r"\b[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}\b|\b[0-9a-fA-F]{8,}\b", "#"),
    (r"\d+(?:[.,:]\d+)*", "#"),
    (rf"#(?: ?{UNIT}(?![A-Za-z]))?(?: ?# ?{UNIT}(?![A-Za-z]))*", "#"),
    # One run has "1 record" where another has "2 records".
    (r"(# [a-z]+?)(?:e?s|e)?\b", r"\1"),
    # The count of further findings is left out when it is 0.
    (r" \(and # more?\)$", ""),
    (r"\s+", " "),
]
INCIDENTAL = re.compile(
    # Progress, which a command reports when it has to wait.
    r"[a-z][a-z ,]*: \d+ of \d+(: .*)?$|searched \d+ of \d+ offsets|waiting: "
    # What walrusd says about the machine.
    r"|\S+ +WARN \S+ (the limit of open files|no io_uring here|this walrusd is not optimised)"
)
# An error of one of the programs, or a verdict that sets the exit status.
FAILURE = re.compile(r"walrus(d|ctl|-tui|-load): |(DEGRADED|FAILED): |NOT SAFE ")


def shape(line: str) -> str:
    for pattern, replacement in VARIABLE:
        line = re.sub(pattern, replacement, line)
    return line.strip()


def essential(lines: list[str]) -> list[str]:
    return [line for line in lines if not INCIDENTAL.match(line)]


def shows_failure(shown: list[str]) -> bool:
    """Whether a command may fail: the page shows all that it prints, or at least why it fails."""
    is_whole = bool(shown) and OMITTED not in map(str.strip, shown)
    return is_whole or any(FAILURE.match(line) for line in shown)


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
