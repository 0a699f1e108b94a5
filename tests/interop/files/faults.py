"""The kinds of files in a node's directory, and what can happen to each."""

import dataclasses
import os
import pathlib
import re
import shutil

import scenes
from scenes import History

FAULTS = ("flip", "flip-end", "truncate", "delete", "older")
WHOLE = "./"


@dataclasses.dataclass(frozen=True)
class Fault:
    kind: str
    name: str
    #: Relative to the node's directory.
    path: pathlib.Path


def kind_of(path: pathlib.Path, root: pathlib.Path, history: History) -> str | None:
    """Its path without numbers and ids. A directory's kind ends with a slash. Files of FILLER have none.

    The files of a write-ahead log are of two kinds: written since the older copy, or idle.
    """
    parts = list(path.relative_to(root).parts)
    topic = next((history.topics[part] for part in parts if part in history.topics), None)
    if path.suffix == ".wal":
        older = history.node_directory(history.directory / "older") / path.relative_to(root)
        parts[-1] = "idle.wal" if older.exists() and not differs(path, older) else "written.wal"
    if topic is None:
        return re.sub(r"\d{2,}", "N", "/".join(parts)) + ("/" if path.is_dir() else "")
    if topic == scenes.FILLER or (path.is_dir() and path.name not in history.topics):
        return None
    owner = "topic" if topic in (scenes.ORDERS, scenes.ROLLED, scenes.LATER) else topic
    if path.is_dir():
        return f"{owner}/"
    if path.suffix != ".log":
        return f"{owner}/{path.suffix}"
    return f"{owner}/{'sealed' if path.with_suffix('.index').exists() else 'open'}.log"


def content(path: pathlib.Path) -> bytes:
    """A file without the zeros that fill the unused part of a log."""
    data = path.read_bytes()
    return data.rstrip(b"\0") if path.suffix == ".wal" else data


def size(path: pathlib.Path) -> int:
    return sum(map(size, path.iterdir())) if path.is_dir() else len(content(path))


def differs(path: pathlib.Path, older: pathlib.Path) -> bool:
    if path.is_dir():
        return any(not (older / child.name).exists() or differs(child, older / child.name) for child in path.iterdir())
    return path.read_bytes() != older.read_bytes()


def discover(history: History) -> list[Fault]:
    """Each fault that is possible for each kind. It hits the fullest file of that kind."""
    root = history.node_directory(history.directory / "newest")
    older = history.node_directory(history.directory / "older")
    kinds: dict[str, list[pathlib.Path]] = {}
    for path in sorted(root.rglob("*"), key=size, reverse=True):
        if kind := kind_of(path, root, history):
            kinds.setdefault(kind, []).append(path.relative_to(root))

    faults = [Fault(WHOLE, "older", pathlib.Path())]
    # A single node without its directory is simply a new cluster.
    if history.scene.nodes > 1:
        faults.append(Fault(WHOLE, "delete", pathlib.Path()))
    for kind, paths in sorted(kinds.items()):
        fullest = root / paths[0]
        if fullest.is_file() and size(fullest) > 0:
            faults += [Fault(kind, name, paths[0]) for name in ("flip", "flip-end", "truncate")]
        faults.append(Fault(kind, "delete", paths[0]))
        changed = [path for path in paths if (older / path).exists() and differs(root / path, older / path)]
        if changed:
            faults.append(Fault(kind, "older", changed[0]))
    return faults


def flip(path: pathlib.Path, position: int) -> None:
    with open(path, "r+b") as file:
        file.seek(position)
        byte = file.read(1)[0]
        file.seek(position)
        file.write(bytes([byte ^ 1]))


def middle(data: bytes) -> int:
    """The first position after the middle that is not padding."""
    rest = data[len(data) // 2:]
    padding = len(rest) - len(rest.lstrip(b"\0"))
    return len(data) // 2 + padding % len(rest)


def inflict(fault: Fault, history: History, copy: pathlib.Path) -> None:
    path = history.node_directory(copy) / fault.path
    if fault.name == "flip":
        flip(path, middle(content(path)))
    elif fault.name == "flip-end":
        flip(path, size(path) - 1)
    elif fault.name == "truncate":
        os.truncate(path, size(path) // 2)
    elif path.is_dir():
        shutil.rmtree(path)
    else:
        path.unlink()
    if fault.name == "older":
        scenes.copy(history.node_directory(history.directory / "older") / fault.path, path)
