"""Makes the tables of docs/performance.md from the recorded results. `rows.py` lists their rows."""

import itertools
import json
import pathlib
import statistics
from typing import Any, NamedTuple

from warming import COMPILING_MAX

HERE = pathlib.Path(__file__).resolve().parent
RESULTS = HERE / "results"
PAGE = HERE.parents[2] / "docs" / "performance.md"
README = HERE.parents[2] / "README.md"
KAFKA, WALRUS = "kafka", "walrus"
KAFKA_TLS, WALRUS_TLS, WALRUS_TWICE = "kafka-tls", "walrus-tls", "walrus-twice"
FLOOR = "floor"
HEADS = {FLOOR: "Floor", WALRUS: "Walrus", KAFKA: "Kafka", WALRUS_TLS: "Walrus",
         KAFKA_TLS: "Kafka", WALRUS_TWICE: "Walrus, always twice"}


class Row(NamedTuple):
    title: str
    #: COMPARISON/LINE, as `run` names them and as the file in results/ is called.
    line: str
    #: Keys into a report, with dots between them.
    figure: str
    digits: int = 0
    divisor: int = 1

    def pick(self, report: Any) -> float | None:
        for key in self.figure.split("."):
            report = (report or {}).get(key)
        return None if report is None else report / self.divisor


class Table(NamedTuple):
    #: The first one is the Walrus whose build is named.
    brokers: tuple[str, ...]
    rows: list[Row]


def cell(row: Row, runs: list[Any]) -> str:
    """The median. Failed rounds, records without an ack and a JVM that still compiled are not hidden."""
    reports = [run["report"] for run in runs if "report" in run]
    values = [value for report in reports if (value := row.pick(report)) is not None]
    if not values:
        return "no result" if runs else ""
    text = f"{statistics.median(values):,.{row.digits}f}"
    if len(reports) < len(runs):
        text += f" ({len(runs) - len(reports)} rounds failed)"
    if given_up := sum(sum(report.get("failed", {}).values()) for report in reports):
        text += f" ({given_up:,} records failed)"
    if statistics.median(report.get("compiling", 0) for report in reports) >= COMPILING_MAX:
        text += "‡"
    return text + ("†" if len(values) == 1 else "")


def recorded(row: Row) -> Any:
    """The results of the row's line. None if it was never measured."""
    path = RESULTS / f"{row.line}.json"
    return json.loads(path.read_text()) if path.exists() else None


def measured(table: Table) -> Table:
    """A new row or broker appears on the page with its first results."""
    rows = [row for row in table.rows if recorded(row)]
    names = {name for row in rows for name in recorded(row)["about"]}
    return Table(tuple(broker for broker in table.brokers if broker in names), rows)


def text_of(table: Table, machines: list[str]) -> str:
    """Adds the machines that it meets to `machines`; their letters follow that order."""
    table = measured(table)
    lines, builds = [], []
    for row in table.rows:
        found = recorded(row)
        used = sorted({about["machine"] for name, about in found["about"].items() if name in table.brokers})
        machines += [machine for machine in used if machine not in machines]
        build = " and ".join(found["about"][table.brokers[0]]["versions"]).replace("Walrus ", "")
        builds.append(f"{build} on {' and '.join(letter(machines, machine) for machine in used)}")
        lines.append([row.title, *(cell(row, [run for run in found["runs"] if run["broker"] == broker])
                                   for broker in table.brokers)])
    lines[:0] = [["", *(HEADS[broker] for broker in table.brokers)], ["---", *["--:"] * len(table.brokers)]]
    if len(set(builds)) == 1:
        lines[0][0] = f"build {builds[0]}"
    else:
        lines = [[*line, last] for line, last in zip(lines, ["build", "---", *builds], strict=True)]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def compared(row: Row, reports: dict[str, list[Any]]) -> str:
    """The median of each side, and its ratio to each side before it. This is for the terminal."""
    medians = {}
    for side, of_side in reports.items():
        if values := [value for report in of_side if (value := row.pick(report)) is not None]:
            medians[side] = statistics.median(values)
    parts = [f"{side} {median:,.{row.digits}f}" for side, median in medians.items()]
    for base, side in itertools.combinations(medians, 2):
        if medians[base]:
            parts.append(f"{side}/{base} {medians[side] / medians[base]:.2f}")
    return f"{row.title}: {', '.join(parts)}"


def letter(machines: list[str], machine: str) -> str:
    return chr(ord("A") + machines.index(machine))


def pages(tables: dict[str, Table], summary: Table) -> dict[pathlib.Path, str]:
    """The files with tables, as they should be."""
    machines: list[str] = []
    parts = {name: text_of(table, machines) for name, table in tables.items()}
    parts["machines"] = "\n".join(f"- Machine {letter(machines, one)}: {one}." for one in machines)
    without_build = "| |" + text_of(summary, machines).split("|", 2)[2]
    return {PAGE: filled(PAGE, parts), README: filled(README, {"summary": without_build})}


def filled(path: pathlib.Path, parts: dict[str, str]) -> str:
    """Each generated part reaches from its marker to the next empty line."""
    text = path.read_text()
    for name, part in parts.items():
        before, marker, rest = text.partition(f"<!-- generated: {name} -->")
        if not marker:
            raise SystemExit(f"{path} has no marker for {name}")
        text = f"{before}{marker}\n{part}\n\n" + rest.partition("\n\n")[2]
    return text
