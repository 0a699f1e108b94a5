"""A site with TLS, SCRAM logins and ACLs on every port, and the login of the other site's link."""

import pathlib

import brokers
from sites import Site

#: The least that a link with a registry and with `--access acls,quotas,users` needs at its source.
LINK_PERMISSIONS = ["read,describe-configs topic:*", "describe,describe-configs group:*", "read subject:*", "alter cluster"]


def secret(path: pathlib.Path, text: str) -> pathlib.Path:
    path.touch(0o600)
    path.write_text(text)
    return path


class SecuredSite(Site):
    """Each site has a CA of its own."""

    scheme = "https"

    def prepare(self) -> None:
        self.certificates = self.folder / "certs"
        self.ca = self.certificates / "ca.pem"
        brokers.walrusctl("tls", "init", self.certificates)
        for node in self.founders:
            node.flags = [*node.flags, "--tls-dir", self.certificates, "--login", "scram"]

    def credentials(self) -> str:
        return f'tls-dir = "{self.certificates}"\n'

    def add_user(self, user: str, password: str, permissions: list[str]) -> None:
        self.ctl(f"user create {user} --password-file -", given=password)
        for permission in permissions:
            self.ctl(f"acl allow {user} {permission}")

    def admit_link(self) -> str:
        """Creates a user for the other site's link, and returns the flags with which it logs in."""
        user = f"link-to-{self.name}"
        password = f"password-at-{self.name}"
        self.add_user(user, password, LINK_PERMISSIONS)
        trust = f"ssl.ca.location={self.ca}\n"
        source = secret(self.folder / "source.properties",
                        f"{trust}security.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n"
                        f"sasl.username={user}\nsasl.password={password}\n")
        registry = secret(self.folder / "registry.properties", f"{trust}basic.auth.user.info={user}:{password}\n")
        return f"--source-config {source} --registry-config {registry}"
