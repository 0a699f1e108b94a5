"""The rows of the tables of transactions, large groups and compaction."""

from table import KAFKA, LATENCY, RATE, RESULTS, WALRUS, Page, at, mib, ms, plain

NO_WORSE = [("ratio", KAFKA, "<=", 1.0)]


def transactions(producers, each):
    line = f"transactions-{producers}x{each}"
    return [
        (f"Transactions: producers {producers}, partitions of each {each}", line,
         at("commits_per_s"), "per s", RATE, [("ratio", KAFKA, ">=", 2.0)]),
        ("… p99 of the commit", line, ms("latency", "p99_us"), "ms", plain(1),
         [("ratio", KAFKA, "<=", 0.5)]),
    ]


def members(protocol):
    line = f"members-{protocol}"
    return [
        (f"1,000 members, {protocol} protocol: all join, until stable", line, at("stable_s"), "s",
         plain(1), NO_WORSE),
        ("… one restarts, until stable", line, at("restart_s"), "s", plain(2), NO_WORSE),
        ("… p99 from producer to member meanwhile", line, ms("latency", "p99_us"), "ms", RATE,
         NO_WORSE),
        ("… longest", line, ms("latency", "max_us"), "ms", RATE, NO_WORSE),
    ]


def compaction(title, line):
    return [
        (title, line, at("mb_per_s"), "MB/s", RATE, [("ratio", KAFKA, ">=", 1.5)]),
        ("… greatest RSS", line, mib("rss_peak_kib"), "MiB", RATE, []),
        ("… p99 of a producer meanwhile", line, ms("latency", "p99_us"), "ms", LATENCY, []),
        ("… times its quiet value", line, at("p99_times_quiet"), "×", plain(2),
         [("bound", None, "<=", 1.5)]),
    ]


MEDIANS = "Medians over the rounds, least and greatest in brackets."

PAGE = Page("ecosystem", "Transactions and large groups", RESULTS / "ecosystem", [
    *(row for producers in (1, 100) for each in (1, 50) for row in transactions(producers, each)),
    *members("classic"), *members("consumer"),
], [MEDIANS], brokers=(WALRUS, KAFKA))

COMPACTION = Page("compaction", "Compaction", RESULTS / "compaction", [
    *compaction("1 million keys, 10 values of 100 bytes each", "keys-1m"),
    *compaction("100 million keys, 2 values of 4 bytes each", "keys-100m"),
], [MEDIANS], brokers=(WALRUS, KAFKA))
