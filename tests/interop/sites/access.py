"""The user, the ACLs and the quota of the application, and the check that they hold at a site."""

from confluent_kafka import KafkaError, KafkaException, TopicCollection
from confluent_kafka.admin import AdminClient

from application import PASSWORD, USER
from secured import SecuredSite
from sites import eventually

#: A wildcard allows this topic, so only its denial keeps the user out.
DENIED = "shop-salaries"
#: The permission for the first is revoked while site A is active, and for the second while site B is.
REVOCABLE = ["prices", "stock"]
TOPICS = [DENIED, *REVOCABLE]
QUOTA = 10_485_760


def grant(site: SecuredSite) -> None:
    site.add_user(USER, PASSWORD, ["read,write topic:shop-*", "read group:shop-*", "write transactional-id:shop-*",
                                   *(f"read topic:{topic}" for topic in REVOCABLE)])
    site.ctl(f"acl deny {USER} all topic:{DENIED}")
    site.ctl(f"quota set producer_byte_rate={QUOTA} --user {USER} --yes")


def revoke(site: SecuredSite, topic: str) -> None:
    site.ctl(f"acl remove {USER} read topic:{topic}")


def visible(site: SecuredSite) -> list[str] | str:
    """Those of `TOPICS` that the user may see there, or the error that keeps it from asking."""
    admin = AdminClient({"bootstrap.servers": site.bootstrap, "security.protocol": "SASL_SSL", "log_level": 0,
                         "ssl.ca.location": str(site.ca), "sasl.mechanism": "SCRAM-SHA-512",
                         "sasl.username": USER, "sasl.password": PASSWORD})
    topics = []
    for topic, described in admin.describe_topics(TopicCollection(TOPICS), request_timeout=5).items():
        try:
            described.result()
            topics.append(topic)
        except KafkaException as error:
            if error.args[0].code() != KafkaError.TOPIC_AUTHORIZATION_FAILED:
                return str(error)
    return sorted(topics)


def check(site: SecuredSite, allowed: list[str]) -> None:
    eventually(f"the topics that {USER} may see at {site.name}", lambda: visible(site), allowed)

    def quotas() -> list[list[str]]:
        return [line.split() for line in site.ctl("quota list").splitlines()[1:]]

    eventually(f"the quotas at {site.name}", quotas, [[USER, "-", "-", "producer_byte_rate", str(QUOTA)]])
