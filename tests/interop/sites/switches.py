"""A Java application survives a planned switch, a switch back, a disaster and a failback."""

import collections
import pathlib
import signal

import access
from application import INVOICES, JOBS, ORDERS, TOPICS, Application, Record
from manual import follow, shown
from secured import SecuredSite
from sites import eventually, started

ALL_TOPICS = [*TOPICS, *access.TOPICS]
#: The orders of each release. With fewer, a partition might get none.
ORDERS_MIN = 15
#: The releases that run during the disaster. Their transactions may be copied in part.
BEFORE_CUT, AFTER_CUT = "doomed", "stranded"


def run(folder: pathlib.Path) -> None:
    a, b = (SecuredSite(folder, name) for name in "ab")
    with started(a, b):
        shop = Application(folder, [a, b])
        set_up(a, b)
        access.check(b, access.REVOCABLE)
        trade(shop, a, "first")

        access.revoke(a, "prices")
        switch(a, b)
        access.check(b, ["stock"])
        trade(shop, b, "switched")

        switch(b, a)
        trade(shop, a, "returned", leaves_backlog=False)
        check_planned(shop, a, b)

        disaster(shop, a, b)
        lost = trade_after_failover(shop, b)
        access.revoke(b, "stock")

        failback(a, b)
        access.check(a, [])
        switch(b, a)
        trade(shop, a, "home", lost, leaves_backlog=False)
        check_after_disaster(shop, a, b, lost)
        access.check(b, [])


def set_up(a: SecuredSite, b: SecuredSite) -> None:
    """Site B gets nothing but the user for the link of site A."""
    for topic in ALL_TOPICS:
        a.ctl(f"topic create {topic} --partitions 3")
    a.ctl("config set --group shop-workers --yes share.auto.offset.reset=earliest share.isolation.level=read_committed")
    access.grant(a)
    logins = {site: site.admit_link() for site in (a, b)}
    for site, source in (b, a), (a, b):
        follow(site, f"link create {site.link} {source.bootstrap} --topics '*' --registry {source.registry} "
                     f"--access acls,quotas,users {logins[source]} --yes")
    b.until_copied(ALL_TOPICS)


def switch(old: SecuredSite, new: SecuredSite) -> None:
    follow(old, "link demote '*' --yes")
    follow(new, "link promote '*' --yes")
    print(f"  switched from {old.name} to {new.name}", flush=True)


def sell(shop: Application, release: str) -> None:
    shop.send(release)
    shop.until(f"orders of the release {release}", lambda: len(shop.sold(release)) >= ORDERS_MIN)


def catch_up(shop: Application, orders: set[str]) -> None:
    shop.until("an invoice for each order", lambda: orders <= set(shop.events("billed")))
    shop.until("the job of each order", lambda: orders <= set(shop.events("worked")))


def trade(shop: Application, site: SecuredSite, release: str, lost: frozenset[str] = frozenset(),
          leaves_backlog: bool = True) -> None:
    """Runs the application until it has dealt with all earlier orders, and with some new ones."""
    with shop.running(site, release):
        sell(shop, release)
        if leaves_backlog:
            catch_up(shop, shop.sold() - lost)
            # The other site must continue both groups in the middle, with schemas that are seconds old.
            shop.end_part("groups")
            sell(shop, f"{release}_late")
        else:
            shop.end_part("sales")
            catch_up(shop, shop.sold() - lost)
        shop.stop()


def disaster(shop: Application, a: SecuredSite, b: SecuredSite) -> None:
    """Site A fails with orders and schemas that site B has not got, and takes the application with it."""
    with shop.running(a, BEFORE_CUT):
        sell(shop, BEFORE_CUT)
        catch_up(shop, shop.sold())
        # Records are copied at once and schemas every 5 s. A record whose schema B lacks would stop the application.
        eventually("the schemas at b", lambda: b.ctl("schema list"), a.ctl("schema list"))
        # Stopped processes copy nothing, as if the line between the sites had failed first.
        for node in b.running:
            node.signal(signal.SIGSTOP)
        try:
            sell(shop, AFTER_CUT)
            a.kill()
        finally:
            for node in b.running:
                node.signal(signal.SIGCONT)

    def would_work() -> list[bool]:
        return ["would work" in finding["message"] for finding in b.findings() if finding["code"] == "link_standby"]

    eventually("whether health expects a failover to work", would_work, [True])
    follow(b, "link failover '*' --dry-run")
    follow(b, "link failover '*' --yes")
    # Without names, the command rejects groups that B has seen at work at A in its last round.
    # Which groups wait depends on the moment of that round.
    waiting = [group["group"] for group in b.status()["groups"] if group.get("obstacle")]
    if waiting:
        follow(b, f"link release from-a {' '.join(waiting)} --yes")
    print("  failed over to b", flush=True)


def trade_after_failover(shop: Application, b: SecuredSite) -> frozenset[str]:
    """Returns the acknowledged orders that site B lacks, or whose job it lacks."""
    records = shop.read(b, TOPICS)
    lost = frozenset(shop.sold() - (orders_in(records, ORDERS).keys() & orders_in(records, JOBS).keys()))
    assert lost & shop.sold(AFTER_CUT), "site B has all orders, so the failback would have nothing to save"
    assert all(map(is_of_disaster, lost)), f"site B lacks orders that it had before: {sorted(lost)}"
    trade(shop, b, "rescued", lost)
    return lost


def failback(a: SecuredSite, b: SecuredSite) -> None:
    a.start()
    eventually("the warning at the returned site", lambda: "link_two_writers" in a.warnings(), True)
    follow(a, "link demote '*' --yes")
    eventually("the states at site A", lambda: [a.states().get(topic) for topic in TOPICS], ["diverged"] * len(TOPICS))
    follow(a, "link rewind '*' --yes")
    a.until_copied(ALL_TOPICS)
    b.until_copied([f"{topic}.diverged" for topic in TOPICS])
    print("  site a follows b again", flush=True)


def is_of_disaster(order: str) -> bool:
    return order.split("/")[0] in (BEFORE_CUT, AFTER_CUT)


def orders_in(records: list[Record], topic: str) -> collections.Counter[str]:
    return collections.Counter(record.order for record in records if record.topic == topic)


def read_both(shop: Application, a: SecuredSite, b: SecuredSite, topics: list[str]) -> list[Record]:
    """Both sites must have the same records, and decode each as it was written."""
    b.until_copied(topics)
    records = shop.read(a, topics)
    assert shop.read(b, topics) == records, "the sites have different records, or decode them differently"
    written = shop.written()
    foreign = [record for record in records if record._replace(topic=record.topic.removesuffix(".diverged")) not in written]
    assert not foreign, f"records that nobody has written like this: {foreign[:3]}"
    visible = set(shop.events("aborted")) & {*(record.order for record in records), *shop.events("worked")}
    assert not visible, f"aborted orders are visible: {sorted(visible)}"
    return records


def check_standby(a: SecuredSite, b: SecuredSite) -> None:
    for site, role in (a, "active"), (b, "standby"):
        eventually(f"the warnings at {site.name}", site.warnings, [])
        assert site.role() == role, site.status()
    eventually("the exit status of the comparison", lambda: b.attempt(shown("link compare from-a")).returncode, 0)


def check_planned(shop: Application, a: SecuredSite, b: SecuredSite) -> None:
    """After planned switches, each acknowledged order is in each topic exactly once."""
    records = read_both(shop, a, b, TOPICS)
    once = collections.Counter(shop.sold())
    for topic in TOPICS:
        found = orders_in(records, topic)
        assert found == once, f"{topic} lacks {sorted(once - found)}, and has too many of {sorted(found - once)}"
    assert sorted(shop.events("worked")) == sorted(once), "the queue has not delivered each job exactly once"
    check_standby(a, b)
    print(f"  after two planned switches: {len(once)} orders, each with one job and one invoice", flush=True)


def check_after_disaster(shop: Application, a: SecuredSite, b: SecuredSite, lost: frozenset[str]) -> None:
    """Each acknowledged record is in its topic or was saved by the rewind."""
    records = read_both(shop, a, b, [*TOPICS, *(f"{topic}.diverged" for topic in TOPICS)])
    for topic in TOPICS:
        kept = orders_in(records, topic)
        saved = orders_in(records, f"{topic}.diverged")
        acknowledged = set(shop.events("billed")) if topic == INVOICES else shop.sold()
        missing = acknowledged - kept.keys() - saved.keys()
        assert not missing, f"neither {topic} nor {topic}.diverged has {sorted(missing)}"
        # A failover takes the last copied offsets of a group, so it may bill the newest orders again.
        repeated = [order for order, count in kept.items() if count > 1 and not (topic == INVOICES and is_of_disaster(order))]
        assert not repeated, f"{topic} has these orders twice: {repeated}"
    undone = orders_in(records, JOBS).keys() - shop.events("worked")
    assert not undone, f"the queue has not delivered {sorted(undone)}"
    unbilled = orders_in(records, ORDERS).keys() - orders_in(records, INVOICES).keys()
    assert unbilled <= orders_in(records, f"{INVOICES}.diverged").keys(), f"no invoice for {sorted(unbilled)}"
    check_standby(a, b)
    schemas = {record.content.split()[0] for record in records}
    print(f"  after the failback: {len(records)} records with {len(schemas)} schemas at each site; "
          f"the rewind has saved {len(lost)} orders", flush=True)
