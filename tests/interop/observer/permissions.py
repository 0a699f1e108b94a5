"""A Kafka with TLS, logins and an authorizer, and users with few permissions."""

import base64
import json
import pathlib
import re
import time
from collections.abc import Mapping

from confluent_kafka.admin import (AclBinding, AclOperation, AclPermissionType, ResourcePatternType, ResourceType,
                                   ScramCredentialInfo, ScramMechanism, UserScramCredentialUpsertion)

import brokers
import shop
from moving import SECURED
from stage import FORBIDDEN, NOT_FOUND, UNREACHABLE, Stage, Tools, by_name, statuses
from traffic import Traffic

PASSWORD = "for-tests-only"
MODULES = "org.apache.kafka.common.security"
#: The permissions of each user: resource, name and operation. A name with a dash at its end is a prefix.
RIGHTS = {
    "viewer": [("TOPIC", "*", "READ"), ("TOPIC", "*", "DESCRIBE_CONFIGS"), ("GROUP", "*", "DESCRIBE"),
               ("TRANSACTIONAL_ID", "*", "DESCRIBE"), ("BROKER", "kafka-cluster", "DESCRIBE")],
    "team": [("TOPIC", "team-", "DESCRIBE"), ("GROUP", "team-", "DESCRIBE")],
    "nobody": [],
}


class Logins:
    """Properties files for the listener with TLS and SASL."""

    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.address = f"127.0.0.1:{brokers.free_port()}"
        self.certificates = stage.directory / "certificates"
        brokers.walrusctl("tls", "init", self.certificates)
        both = [(self.certificates / name).read_text() for name in ("server.key", "server.pem")]
        (self.certificates / "both.pem").write_text("".join(both))

    def file(self, name: str, changes: Mapping[str, str]) -> pathlib.Path:
        properties = {"security.protocol": "SASL_SSL", "ssl.truststore.type": "PEM",
                      "ssl.truststore.location": str(self.certificates / "ca.pem"), **changes}
        path = self.stage.directory / f"{name}.properties"
        path.write_text("".join(f"{key}={value}\n" for key, value in properties.items()))
        return path

    def tools(self, file: pathlib.Path, *flags: str) -> Tools:
        return self.stage.observing(self.address, "--client-config", file, *flags)

    def user(self, name: str) -> Tools:
        return self.tools(self.file(name, scram(name)))


def scram(user: str, password: str = PASSWORD) -> dict[str, str]:
    return {"sasl.mechanism": "SCRAM-SHA-512",
            "sasl.jaas.config": f'{MODULES}.scram.ScramLoginModule required username="{user}" password="{password}";'}


def add_users(traffic: Traffic) -> None:
    admin = traffic.bench.admin
    for user, rights in RIGHTS.items():
        credential = ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096)
        upsertion = UserScramCredentialUpsertion(user, credential, PASSWORD.encode())
        admin.alter_user_scram_credentials([upsertion])[user].result()
        for kind, name, operation in rights:
            pattern = ResourcePatternType.PREFIXED if name.endswith("-") else ResourcePatternType.LITERAL
            acl = AclBinding(ResourceType[kind], name, pattern, f"User:{user}", "*", AclOperation[operation],
                             AclPermissionType.ALLOW)
            admin.create_acls([acl])[acl].result()


def check_viewer(stage: Stage, tools: Tools, login: str) -> None:
    groups = by_name(tools.get("group list"), "group")
    stage.same(groups["classic"]["lag_records"], shop.RECORDS - shop.STOP, f"the lag with {login}")
    stage.check(not groups["classic"].get("lag_ms_is_minimum"), f"the age is exact with {login}", groups["classic"])
    health = tools.ctl("cluster health")
    stage.check(health.status == 0 and "viewer" in health.output, f"OK names whose view it is with {login}", health)


def check_team(stage: Stage, tools: Tools) -> None:
    groups, topics = by_name(tools.get("group list"), "group"), statuses(tools.get("topic list"))
    stage.same((list(groups), list(topics)), (["team-billing"], ["team-orders"]), "what the team sees")
    group, topic = groups["team-billing"], topics["team-orders"]
    stage.same((group["lag_records"], group.get("lag_ms_is_minimum")), (3, True), "the lag without reading")
    stage.check({"size", "configs"} <= topic["unmeasured"].keys(), "sizes and configs are marked as unknown", topic)
    health = tools.ctl("cluster health")
    stage.check(health.status == 0 and "team" in health.output.splitlines()[0], "OK names whose view it is", health)
    stage.check(re.search("describe.?configs", health.output, re.I), "the missing permission is named", health)
    impact = tools.ctl("impact 1")
    stage.check("team" in impact.output, "impact names whose view it is", impact)
    for line in ("why classic", "why group classic", "group get classic", "topic describe orders"):
        said = tools.ctl(line)
        stage.check(said.status in (NOT_FOUND, FORBIDDEN) and re.search("user team|not allowed", said.errors),
                    "a hidden object is not simply said to be absent", said)
    for line in ("group list", "topic list", "node list", "group get team-billing", "topic describe team-orders"):
        said = tools.ctl(line)
        stage.check(said.status == 0 and not re.search(r"\b0 B\b|for ever", said.output), "nothing is invented", said)
    for screen in ("overview", "topics", "groups", "nodes", "acls"):
        said = tools.screen(f"--screen {screen}")
        stage.check(said.text.strip() and not re.search(r"\b0 B\b|for ever", said.output), "nothing is invented", said)


def check_nobody(stage: Stage, tools: Tools) -> None:
    shown = [tools.ctl(line) for line in ("cluster health", "group list", "topic list")]
    for said in shown + [tools.screen(f"--screen {screen}") for screen in ("overview", "topics", "groups")]:
        stage.check("nobody" in said.text, "an empty view names its user", said)


def check_tokens(stage: Stage, logins: Logins) -> None:
    now = int(time.time())
    claims = [{"alg": "none"}, {"sub": "viewer", "iat": now, "exp": now + 3600}]
    token = stage.directory / "token"
    token.write_bytes(b"".join(base64.urlsafe_b64encode(json.dumps(part).encode()).rstrip(b"=") + b"."
                               for part in claims) + b"\n")
    file = logins.file("oauth", {"sasl.mechanism": "OAUTHBEARER"})
    tools = logins.tools(file, "--token-command", f"cat {token}")
    stage.check("classic" in by_name(tools.get("group list"), "group"), "a token from a command logs in")
    stage.check("classic" in tools.screen("--screen groups").output, "the console logs in with that token")
    for command, words in (("echo session expired >&2; exit 1", "session expired"), ("echo no-token", "")):
        said = logins.tools(file, "--token-command", command).ctl("cluster health")
        stage.check(said.status in (FORBIDDEN, UNREACHABLE) and words in said.errors, "a bad token fails", said)


def check_mistakes(stage: Stage, logins: Logins) -> None:
    windows = logins.file("windows", scram("viewer"))
    windows.write_bytes(b"\xef\xbb\xbf" + windows.read_bytes().replace(b"\n", b"\r\n"))
    check_viewer(stage, logins.tools(windows), "a BOM and CRLF")
    mistakes = {
        "password|log ?in": logins.tools(logins.file("wrong", scram("viewer", "wrong-secret"))),
        "TLS|SSL": stage.observing(logins.address),
        "TLS|SSL|security.protocol": logins.tools(
            logins.file("plain", {**scram("viewer"), "security.protocol": "SASL_PLAINTEXT"})),
        "SASL|log ?in": logins.tools(logins.file("no-login", {"security.protocol": "SSL"})),
        "absent.properties": logins.tools(stage.directory / "absent.properties"),
    }
    for words, tools in mistakes.items():
        for said in (tools.ctl("cluster health"), tools.screen()):
            is_clear = re.search(words, said.errors) and "wrong-secret" not in said.text
            stage.check(said.status != 0 and is_clear, f"the error has {words!r}", said)


def run(stage: Stage) -> None:
    logins = Logins(stage)
    kafka = stage.kafkas()
    (node,) = kafka.members
    node.settings += SECURED.format(
        listeners=f"PLAINTEXT://{node.bootstrap},CONTROLLER://{node.peer},SASL_SSL://{logins.address}",
        sasl="listener.name.sasl_ssl", modules=MODULES, certs=logins.certificates)
    traffic = stage.start(kafka)
    add_users(traffic)
    shop.open_shop(traffic)
    traffic.topic("team-orders", 1, records=5)
    traffic.commit("team-billing", "team-orders", [2])
    check_viewer(stage, logins.user("viewer"), "SCRAM")
    check_team(stage, logins.user("team"))
    check_nobody(stage, logins.user("nobody"))
    check_tokens(stage, logins)
    check_mistakes(stage, logins)
