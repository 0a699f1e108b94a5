"""The image's examples in docs/tests.md are run here, or are parts of the files that other cases run."""

import re

from engine import HERE, Engine
from projects import expect, with_walrus, write

PAGE = HERE.parents[2] / "docs/tests.md"
HEADING = "\n## The image that replaces Kafka's\n"
SOURCES = {"java": "java/Example.java", "python": "python/example.py", "go": "go/main.go", "js": "js/example.js"}


def lines_of(text: str) -> str:
    return "\n".join(line.strip() for line in text.splitlines())


def check(engine: Engine, markdown: str, tested: dict[str, str]) -> None:
    """Runs the commands in `markdown`. Its other examples must be parts of what `tested` has for their language."""
    printed = ""
    for language, text in re.findall(r"^```(.+?)\n(.*?)^```", markdown, re.MULTILINE | re.DOTALL):
        if language == "sh docker":
            # One example fails on purpose, so the output that follows each is what is checked.
            printed = engine.run(["sh", "-c", f"exec 2>&1\n{text}"], check=False).stdout
        elif language == "text":
            assert text in printed, f"the commands before\n{text}have printed\n{printed}"
        # tests/manual/run runs the console blocks.
        elif language not in ("sh build", "console"):
            assert lines_of(text) in lines_of(tested[language]), f"no case runs this example:\n{text}"


def examples_are_tested(engine: Engine) -> None:
    tested = {language: (HERE / path).read_text() for language, path in SOURCES.items()}
    tested["yaml"] = "".join(with_walrus(file) for file in sorted((HERE / "compose").iterdir()))
    # The image's section ends the page.
    _, section = PAGE.read_text().split(HEADING)
    check(engine, section, tested)
    # The first example has started a broker without any variable.
    write(engine, "localhost:9092", "orders", "hello")
    expect(engine, "localhost:9092", "orders", "hello")
