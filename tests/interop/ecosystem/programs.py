"""Programs that copy or count records exactly once, each killed while it works."""

import collections
import random

import made
from bench import same

ROUND = 300


def numbers(round):
    return [str(number) for number in range(round * ROUND, (round + 1) * ROUND)]


def copies_once(bench, name, start, restarts):
    """Three rounds of records; a broker and the program are killed after some have arrived."""
    source, target = f"{name}-from", f"{name}-to"
    for topic in (source, target):
        bench.make(topic)
    program, written = start(bench.bootstrap, source, target), []
    for round in range(3):
        written += numbers(round)
        bench.write(source, numbers(round))
        bench.values(target, len(written) - ROUND + 1)
        if round == 0:
            bench.kill_broker(2)
        if round == 1 and restarts:
            program.restart()
    same(sorted(bench.values(target, len(written))), sorted(written), "copies")
    aborted = len(bench.read(target, "read_uncommitted")) - len(written)
    same(aborted > 0, True, "there are aborted records")


def java(bench):
    jars = made.jars("connect")
    copies_once(bench, "java", lambda *words: bench.java(jars, "Copy", *words), restarts=False)


def franz_go(bench):
    program = made.go("copy")
    copies_once(bench, "go", lambda *words: bench.run(program, *words), restarts=bench.kills)


def streams(bench, protocol="classic"):
    """Each word's counts have to be 1, 2, 3 and so on up to its number."""
    for topic in ("lines", "counts"):
        bench.make(topic)
    program = bench.java(made.jars("connect"), "WordCount", bench.bootstrap, bench.folder / "state", protocol)
    chance, words = random.Random(1), collections.Counter()
    for round in range(7 if bench.kills else 2):
        lines = [" ".join(f"w{chance.randrange(40)}" for _ in range(5)) for _ in range(ROUND)]
        before = words.total()
        words.update(word for line in lines for word in line.split())
        bench.write("lines", lines)
        bench.values("counts", before + 1, "read_uncommitted")
        if round % 2 == 0:
            program.restart()
        else:
            bench.kill_broker(round // 2 + 1)
    bench.values("counts", words.total())
    counts = collections.defaultdict(list)
    for word, count in bench.read("counts"):
        counts[word].append(int(count))
    same(counts, {word: list(range(1, count + 1)) for word, count in words.items()}, "counts")


def flink(bench):
    """What is written after the savepoint is aborted by the restore, and written again."""
    for topic in ("flink-from", "flink-to"):
        bench.make(topic)
    program = bench.java(made.jars("flink"), "FlinkCopy", bench.bootstrap, "flink-from", "flink-to",
                         bench.folder)
    bench.write("flink-from", numbers(0))
    bench.values("flink-to", ROUND, "read_uncommitted")
    (bench.folder / "take").touch()
    bench.until((bench.folder / "savepoint").exists, "a savepoint")
    bench.write("flink-from", numbers(1))
    bench.values("flink-to", 2 * ROUND, "read_uncommitted")
    program.kill()
    bench.kill_broker(1)
    program.start()
    bench.write("flink-from", numbers(2))
    written = [*numbers(0), *numbers(1), *numbers(2)]
    same(sorted(bench.values("flink-to", len(written))), sorted(written), "copies")
