"""Reads the samples of a page of the manual, and writes new output into it."""

import dataclasses
import pathlib
import re
import shlex

PROMPT = "$ "
BLOCK = re.compile(
    r"^```(?P<info>[^\n]*)\n(?P<text>.*?)^```$|^<!-- run:(?P<hidden>.*?)-->$",
    re.MULTILINE | re.DOTALL,
)
HERE_DOCUMENT = re.compile(r"<<\s*'?(\w+)'?")


@dataclasses.dataclass
class Hidden:
    """A script that prepares the situation. The reader does not see it."""

    line: int
    script: str


@dataclasses.dataclass
class Sample:
    """A command, and the output that the page shows for it."""

    line: int
    command: str
    shown: list[str]

    def first_shown(self) -> int:
        """The index of the page's line at which the output begins."""
        return self.line + self.command.count("\n")


def steps(page: pathlib.Path) -> list[Hidden | Sample]:
    """What a run of the page does, in the order of the page."""
    text = page.read_text()
    found: list[Hidden | Sample] = []
    for block in BLOCK.finditer(text):
        line = text.count("\n", 0, block.start()) + 1
        if block["hidden"] is not None:
            found.append(Hidden(line, block["hidden"].strip()))
        elif block["info"] == "console":
            found.extend(samples(page, line + 1, block["text"].splitlines()))
        elif named := re.search(r" file=(\S+)", block["info"]):
            script = f"printf %s {shlex.quote(block['text'])} >{shlex.quote(named[1])}"
            found.append(Hidden(line, script))
    return found


def samples(page: pathlib.Path, first_line: int, lines: list[str]) -> list[Sample]:
    found: list[Sample] = []
    for number, line in enumerate(lines, first_line):
        if found and is_unfinished(found[-1].command):
            found[-1].command += "\n" + line
        elif line.startswith(PROMPT):
            found.append(Sample(number, line.removeprefix(PROMPT), []))
        elif found:
            found[-1].shown.append(line)
        else:
            raise SystemExit(f"{page}:{number}: a console block begins with {PROMPT!r} and a command")
    return found


def is_unfinished(command: str) -> bool:
    if document := HERE_DOCUMENT.search(command):
        return command.splitlines()[-1] != document[1]
    return command.endswith("\\")


def renew(page: pathlib.Path, outputs: list[tuple[Sample, list[str]]]) -> None:
    """Replaces the output of these samples."""
    lines = page.read_text().split("\n")
    # From the end of the page, so that the positions of the other samples stay valid.
    for sample, printed in reversed(outputs):
        first = sample.first_shown()
        lines[first : first + len(sample.shown)] = printed
    page.write_text("\n".join(lines))
