"""The image's examples in docs/tests.md are run here, or are parts of the files that other cases run."""

import re

from engine import HERE, Engine
from projects import expect, with_walrus, write

PAGE = HERE.parents[2] / "docs/tests.md"
HEADING = "\n## The image that replaces Kafka's\n"
SOURCES = {"java": "java/Example.java", "python": "python/example.py", "go": "go/main.go", "js": "js/example.js"}


def lines_of(text: str) -> str:
    return "\n".join(line.strip() for line in text.splitlines())


def blocks() -> list[tuple[str, str]]:
    """The info string and the text of each block in the image's section, which ends the page."""
    _, section = PAGE.read_text().split(HEADING)
    return re.findall(r"^```(.+?)\n(.*?)^```", section, re.MULTILINE | re.DOTALL)


def examples_are_tested(engine: Engine) -> None:
    tested = {language: (HERE / path).read_text() for language, path in SOURCES.items()}
    tested["yaml"] = "".join(with_walrus(file) for file in sorted((HERE / "compose").iterdir()))
    printed = ""
    for language, text in blocks():
        if language == "sh docker":
            # One example fails on purpose, so the output that follows each is what is checked.
            printed = engine.run(["sh", "-c", f"exec 2>&1\n{text}"], check=False).stdout
        elif language == "text":
            assert text in printed, f"the commands before\n{text}have printed\n{printed}"
        elif language != "sh build":
            assert lines_of(text) in lines_of(tested[language]), f"no case runs this example:\n{text}"
    # The first example has started a broker without any variable.
    write(engine, "localhost:9092", "orders", "hello")
    expect(engine, "localhost:9092", "orders", "hello")
