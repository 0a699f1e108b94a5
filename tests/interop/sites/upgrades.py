"""Two linked clusters of version 0.4.0 are upgraded one after the other, as in docs/upgrade.md."""

import json
import pathlib

from sites import Site, eventually, released, started

TOPIC, SUBJECT = "notes", "notes-value"
REGISTRY_IS_READ_ONLY = 42205


class Notes:
    """One topic, and the records and schema ids that both sites must have."""

    def __init__(self, a: Site, b: Site) -> None:
        self.sites = [a, b]
        self.records: list[dict[str, str]] = []
        #: The only field of each schema, by its id. The last one is that of the newest schema.
        self.fields: dict[int, str] = {}
        a.ctl(f"topic create {TOPIC} --partitions 1")

    def register(self, site: Site) -> int:
        field = f"field_{len(self.fields)}"
        response = site.register(SUBJECT, field)
        assert "id" in response, f"site {site.name} rejects a new schema: {response}"
        assert response["id"] not in self.fields, f"site {site.name} gives out an id again: {response}"
        self.fields[response["id"]] = field
        return int(response["id"])

    def write(self, site: Site) -> None:
        record = {list(self.fields.values())[-1]: f"note {len(self.records)} at {site.name}"}
        site.ctl(f"produce {TOPIC} --schema {SUBJECT}", given=json.dumps(record))
        self.records.append(record)

    def check(self) -> None:
        for site in self.sites:
            self.check_at(site)

    def check_at(self, site: Site) -> None:
        eventually(f"the records at {site.name}", lambda: values(site), self.records)
        eventually(f"the schemas at {site.name}", lambda: {id: field_of(site, id) for id in self.fields}, self.fields)


def values(site: Site) -> list[object]:
    """The values as walrusctl decodes them at that site."""
    lines = site.attempt(f"consume {TOPIC} --format json").stdout.splitlines()
    return [json.loads(line).get("value") for line in lines]


def field_of(site: Site, id: int) -> str | None:
    response = site.ask_registry(f"/schemas/ids/{id}")
    return json.loads(response["schema"])["fields"][0]["name"] if "schema" in response else None


def link(site: Site, source: Site, with_registry: bool) -> None:
    registry = f"--registry {source.registry}" if with_registry else ""
    site.ctl(f"link create {site.link} {source.bootstrap} --topics '*' {registry} --yes")


def replace_nodes(site: Site) -> None:
    for node in site.founders:
        node.stop()
        node.program = None
        node.start().ready()
        # The findings about links stay during an upgrade, so the verdict of health would not do.
        eventually(f"the troubles of the nodes at {site.name}",
                   lambda: [code for code in site.warnings() if not code.startswith("link_")], [])


def finish(site: Site) -> None:
    site.ctl("cluster upgrade finish --yes")


def switch(old: Site, new: Site) -> None:
    old.ctl("link demote '*' --yes --timeout 90s")
    new.ctl("link promote '*' --yes --idle 1s --timeout 90s")
    old.until_copied([TOPIC])


def standby_first(folder: pathlib.Path) -> None:
    """Only the standby's link has a registry, because with two nobody can register in version 0.4.0."""
    a, b = (Site(folder, name, 3, released()) for name in "ab")
    with started(a, b):
        notes = Notes(a, b)
        notes.register(a)
        link(b, a, with_registry=True)
        link(a, b, with_registry=False)
        upgrade(notes, [b, a], registers=True)
        a.ctl(f"link alter from-b --registry {b.registry} --yes")
        check_one_writer(notes)


def active_first(folder: pathlib.Path) -> None:
    """Both links have a registry, so nobody can register until the upgrade."""
    a, b = (Site(folder, name, 3, released()) for name in "ab")
    with started(a, b):
        notes = Notes(a, b)
        notes.register(a)
        link(b, a, with_registry=True)
        notes.check()
        link(a, b, with_registry=True)
        upgrade(notes, [a, b], registers=False)
        check_one_writer(notes)


def upgrade(notes: Notes, order: list[Site], registers: bool) -> None:
    """After each step, the sites copy, switch and switch back."""
    a, b = notes.sites
    notes.write(a)
    notes.check()
    for site in order:
        for step in replace_nodes, finish:
            step(site)
            if registers:
                notes.register(a)
            notes.write(a)
            notes.check()
            for old, new in (a, b), (b, a):
                switch(old, new)
                notes.write(new)
                notes.check()
            print(f"  {step.__name__} at {site.name}: copied, switched and switched back", flush=True)


def check_one_writer(notes: Notes) -> None:
    """Only the active site registers schemas, and no id is given out twice."""
    a, b = notes.sites
    for active, standby in (a, b), (b, a), (a, b):
        eventually(f"the role of {active.name}", active.role, "active")
        eventually(f"the role of {standby.name}", standby.role, "standby")
        rejected = standby.register(SUBJECT, "at_the_standby")
        assert rejected.get("error_code") == REGISTRY_IS_READ_ONLY, rejected
        notes.register(active)
        notes.write(active)
        notes.check()
        switch(active, standby)
    for site in a, b:
        eventually(f"the warnings at {site.name}", site.warnings, [])
    assert a.ctl("link compare from-b") == "no difference was found\n"
    print(f"  the ids: {list(notes.fields)}", flush=True)


def collided(folder: pathlib.Path) -> None:
    """The links have no registry, and each site has given the same id to a schema of its own."""
    a, b = (Site(folder, name, 1, released()) for name in "ab")
    with started(a, b):
        notes = Notes(a, b)
        shared = notes.register(a)
        link(b, a, with_registry=False)
        link(a, b, with_registry=False)
        notes.write(a)
        b.until_copied([TOPIC])
        assert b.register("users-value", "user")["id"] == shared
        for site in b, a:
            replace_nodes(site)
            finish(site)

        def is_named() -> bool:
            conflicts = [finding for finding in b.findings() if finding["code"] == "link_schema_conflict"]
            return any(finding["message"].endswith(f": {shared}") for finding in conflicts)

        def check_meanings() -> None:
            assert [field_of(a, shared), field_of(b, shared)] == [notes.fields[shared], "user"]
            assert values(a) == notes.records, values(a)
            first = values(b)[0]
            assert not isinstance(first, dict), f"a copied record is shown with a foreign schema: {first}"

        eventually("whether health at b names the id", is_named, True)
        assert notes.register(a) != b.register("users-value", "customer")["id"], "the ids still collide"
        notes.write(a)
        switch(a, b)
        switch(b, a)
        b.ctl("link verify from-a")
        check_meanings()

        add_registries(a, b)
        check_meanings()
        switch_without_subject(notes)
        check_meanings()
        eventually("whether health at b still names the id", is_named, True)


def add_registries(a: Site, b: Site) -> None:
    """The changelog advises this step. The colliding id must block only its own subject."""
    for site, source in (b, a), (a, b):
        site.ctl(f"link alter {site.link} --registry {source.registry} --yes")
    unrelated = a.register("prices-value", "price")["id"]
    eventually("a new schema at b", lambda: field_of(b, unrelated), "price")
    eventually("the warnings at b", b.warnings, ["link_schema_conflict"])


def switch_without_subject(notes: Notes) -> None:
    """The demotion changes nothing, and health names the way out, which then works."""
    a, b = notes.sites
    rejected = a.attempt("link demote '*' --yes --timeout 10s")
    assert rejected.returncode != 0 and f"subject {SUBJECT}" in rejected.stderr, rejected
    notes.write(a)
    way_out = f"--subjects '*,!{SUBJECT}'"
    assert any(way_out in finding.get("next", "") for finding in b.findings()), b.findings()
    for site in a, b:
        site.ctl(f"link alter {site.link} {way_out} --yes")
    switch(a, b)
    switch(b, a)
