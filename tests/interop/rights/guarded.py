"""One broker of each kind that applies rules, and a client that logs in to it.

The first port of each needs no login, and whoever comes by it may do everything: it is for setting
up. The second one asks for SCRAM-SHA-256.
"""

import base64
import functools
import hashlib
import hmac
import ssl
import struct

import brokers
import cases
import logins
import probe
from brokers import until
from provider import Provider

PATIENCE_S = 60
SCRAM_SHA_256 = 1
ITERATIONS = 4096
SALT = b"the same for all"
PASSWORD = "for tests only"
#: Kafka takes at most 10,000 records at once; each rule is one.
RULES_AT_ONCE = 500

KAFKA_SETTINGS = """\
offsets.topic.num.partitions=1
transaction.state.log.num.partitions=1
num.partitions=1
"""

WALRUS_SETTINGS = """\
security:
  rules: applied
  super-users: User:ANONYMOUS
"""


class Kafka(logins.Kafka):
    settings = KAFKA_SETTINGS


class Walrus(brokers.Walrus):
    settings = WALRUS_SETTINGS

    def prepare(self):
        self.login_port = brokers.free_port()
        self.flags = ["--listener", f"users=127.0.0.1:{self.login_port},tls=off,login=scram"]


class WalrusWithTokens(Walrus):
    """Its second port has TLS, and asks for the token of an identity provider."""

    def prepare(self):
        self.login_port = brokers.free_port()
        self.certs = self.folder / "certs"
        brokers.walrusctl("tls", "init", self.certs)
        self.provider = Provider(self.certs)
        self.settings = WALRUS_SETTINGS + self.provider.settings(groups_claim="groups")
        self.flags = ["--tls-dir", self.certs, "--tls", "optional", "--listener",
                      f"users=127.0.0.1:{self.login_port},tls=required,login=oauthbearer"]


class Client(probe.Connection):
    """A connection that speaks every key."""

    def __init__(self, address, messages, versions, user=None):
        super().__init__(address, timeout_s=PATIENCE_S)
        self.messages, self.versions = messages, versions
        if user is not None:
            self.log_in(user)

    def ask(self, api, body, version=None):
        version = self.versions[api] if version is None else version
        data = self.messages.request(api, version, body)
        self.socket.sendall(struct.pack(">i", len(data)) + data)
        (size,) = struct.unpack(">i", self.receive(4))
        return self.messages.answer(api, version, self.receive(size))

    def log_in(self, user):
        """SCRAM: RFC 5802."""
        self.expect(0, self.ask("SaslHandshake", {"mechanism": "SCRAM-SHA-256"}, 1), user)
        name = user.replace("=", "=3D").replace(",", "=2C")
        bare = f"n={name},r=here"
        first = self.step(user, f"n,,{bare}")
        said = dict(part.split("=", 1) for part in first.split(","))
        last = f"c=biws,r={said['r']}"
        key = sign(salted(base64.b64decode(said["s"]), int(said["i"])), b"Client Key")
        signature = sign(hashlib.sha256(key).digest(), f"{bare},{first},{last}".encode())
        proof = bytes(a ^ b for a, b in zip(key, signature))
        self.step(user, f"{last},p={base64.b64encode(proof).decode()}")

    def log_in_with_token(self, token, ca):
        self.socket = ssl.create_default_context(cafile=ca).wrap_socket(self.socket, server_hostname="localhost")
        self.expect(0, self.ask("SaslHandshake", {"mechanism": "OAUTHBEARER"}, 1), "a token")
        self.step("a token", f"n,,\x01auth=Bearer {token}\x01\x01")

    def step(self, user, text):
        answer = self.ask("SaslAuthenticate", {"authBytes": text.encode()}, 2)
        self.expect(0, answer, user)
        return answer["AuthBytes"].decode()

    @staticmethod
    def expect(code, answer, what):
        if answer["ErrorCode"] != code:
            raise RuntimeError(f"{what}: error {answer['ErrorCode']}: {answer.get('ErrorMessage')}")


def sign(key, text):
    return hmac.digest(key, text, "sha256")


@functools.cache
def salted(salt, iterations):
    return hashlib.pbkdf2_hmac("sha256", PASSWORD.encode(), salt, iterations)


def versions(broker, messages):
    """The newest version of each key that a broker and the messages have."""
    with Client(broker.bootstrap, messages, {}) as client:
        answer = client.ask("ApiVersions", {
            "clientSoftwareName": "rights", "clientSoftwareVersion": "1"}, version=3)
    return {messages.api(each["ApiKey"]): each["MaxVersion"] for each in answer["ApiKeys"]}


class Scene:
    """A broker with all that the cases speak of: things, users and rules."""

    def __init__(self, broker, messages, known_versions):
        self.broker, self.messages, self.versions = broker, messages, known_versions
        self.admin = Client(broker.bootstrap, messages, known_versions)
        for topic in cases.TOPICS:
            self.create(topic)
        self.topic_id = until("there is a topic", lambda: self.find("thing"))
        self.coordinate()
        self.make_users()
        self.make_rules()

    def create(self, topic):
        self.admin.ask("CreateTopics", {"topics": [
            {"name": topic, "numPartitions": 1, "replicationFactor": 1}]})

    def find(self, topic):
        """The id of a topic that has a leader."""
        answer = self.admin.ask("Metadata", {
            "topics": [{"name": topic}], "allowAutoTopicCreation": False})
        (found,) = answer["Topics"]
        led = found["ErrorCode"] == 0 and all(
            part["LeaderId"] >= 0 for part in found["Partitions"])
        return found["TopicId"] if led else None

    def remove(self, topic):
        """Takes away what a user was allowed to create, once it is there."""
        until(f"{topic} is created", lambda: self.find(topic))
        self.admin.ask("DeleteTopics", {"topics": [{"name": topic}], "timeoutMs": 5000})
        until(f"{topic} is deleted", lambda: not self.find(topic))

    def coordinate(self):
        """A group with an offset, and a transactional id."""
        commit = {"groupId": "thing", "topics": [
            {"name": "thing", "topicId": self.topic_id,
             "partitions": [{"partitionIndex": 0, "committedOffset": 0}]}]}

        def committed():
            answer = self.admin.ask("OffsetCommit", commit)
            return answer["Topics"][0]["Partitions"][0]["ErrorCode"] == 0

        self.admin.ask("FindCoordinator", {"keyType": 0, "coordinatorKeys": ["thing"]})
        until("there is a group", committed)
        begin = {"transactionalId": "thing", "transactionTimeoutMs": 60000}
        self.admin.ask("FindCoordinator", {"keyType": 1, "coordinatorKeys": ["thing"]})
        until("there is a transactional id",
              lambda: self.admin.ask("InitProducerId", begin)["ErrorCode"] == 0)

    def make_users(self):
        answer = self.admin.ask("AlterUserScramCredentials", {"upsertions": [
            {"name": user, "mechanism": SCRAM_SHA_256, "iterations": ITERATIONS, "salt": SALT,
             "saltedPassword": salted(SALT, ITERATIONS)} for user in cases.USERS]})
        for result in answer["Results"]:
            Client.expect(0, result, f"the user {result['User']!r}")

        def known():
            answer = self.admin.ask("DescribeUserScramCredentials", {"users": None})
            return len(answer["Results"]) == len(cases.USERS)

        until("the broker knows all users", known)

    @staticmethod
    def principal(user, _rule):
        return f"User:{user}"

    def make_rules(self):
        for at in range(0, len(cases.RULES), RULES_AT_ONCE):
            answer = self.admin.ask("CreateAcls", {"creations": [
                {"resourceType": rule.type, "resourceName": rule.name,
                 "resourcePatternType": rule.pattern, "principal": self.principal(user, rule),
                 "host": rule.host, "operation": rule.operation, "permissionType": rule.permission}
                for user, rule in cases.RULES[at : at + RULES_AT_ONCE]]})
            for result in answer["Results"]:
                Client.expect(0, result, "a rule")
        everyone = {"resourceTypeFilter": 1, "resourceNameFilter": None, "patternTypeFilter": 1,
                    "principalFilter": None, "hostFilter": None, "operation": 1,
                    "permissionType": 1}

        def known():
            found = self.admin.ask("DescribeAcls", everyone)["Resources"]
            return sum(len(resource["Acls"]) for resource in found) == len(cases.RULES)

        until(f"the broker knows all {len(cases.RULES)} rules", known)

    def log_in(self, user):
        return Client(f"127.0.0.1:{self.broker.login_port}", self.messages, self.versions, user)

    def answers(self, requests):
        """What each user is told for each request."""
        found = {name: {} for name in requests}
        for user in cases.USERS:
            client = self.log_in(user)
            for name, request in requests.items():
                try:
                    answer = told(client.ask(request.api, request.body, request.version))
                except ConnectionError:
                    answer = "closed"
                    client.socket.close()
                    client = self.log_in(user)
                found[name][user] = answer
                if request.creates and not REFUSED & set(answer.split()):
                    self.remove("gone")
            client.socket.close()
        return found


class SceneOfUserGroups(Scene):
    """No rule names a user. Each user is in one user group with its permissions, and in another with its denials.

    So the table has members, members of a denied group, and with "no rule" somebody who is in neither.
    """

    @staticmethod
    def principal(user, rule):
        if user == "*":
            return "User:*"
        return f"Group:/denied/{user}" if rule.permission == cases.DENY else f"Group:/allowed/{user}"

    def log_in(self, user):
        client = Client(f"127.0.0.1:{self.broker.login_port}", self.messages, self.versions)
        token = self.broker.provider.token(user, groups=["/allowed", f"/allowed/{user}", f"/denied/{user}"])
        client.log_in_with_token(token, self.broker.certs / "ca.pem")
        return client


#: Not authorized: for a topic, a group, the cluster, a transactional id.
REFUSED = {"29", "30", "31", "53"}

#: What says which resource an answer speaks of.
NAMES = {"Name", "Topic", "TopicName", "GroupId", "TransactionalId", "ResourceName", "User"}
#: Parts that no right changes, and that two brokers need not have in common.
SKIPPED = {"Configs", "Brokers", "NodeEndpoints", "Nodes", "CurrentVoters", "Observers"}
NOT_TOLD = -(1 << 31)


def told(value):
    """Error codes, names and allowed operations of an answer; lists are sorted."""
    if isinstance(value, list):
        each = [told(part) for part in value if isinstance(part, dict)
                and not any(str(part.get(name)).startswith("__") for name in NAMES)]
        each = sorted(text for text in each if text)
        return f"[{', '.join(each)}]" if len(each) > 1 else "".join(each)
    if not isinstance(value, dict):
        return ""
    words = []
    for name, part in value.items():
        if name in SKIPPED:
            continue
        if name in NAMES or name.endswith("ErrorCode"):
            words.append(str(part))
        elif name.endswith("AuthorizedOperations") and part != NOT_TOLD:
            may = [word for word, code in cases.OPERATIONS.items() if part >> code & 1]
            words.append(f"may({' '.join(may)})")
        elif name == "TopicId":
            words.append("id" if part else "no-id")
        else:
            words.append(told(part))
    return " ".join(word for word in words if word)
