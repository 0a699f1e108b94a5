"""Checks of how clients, operators and Prometheus reach the nodes."""

import base64
import functools
import json
import re
from pathlib import Path
from typing import Any

import lab
from release import Release
from shell import attempt, run, succeeds, until


def first_records(release: Release) -> None:
    """Clients in Kubernetes and those at the node ports read the records, and the registry responds."""
    release.start(3, "--set=outside.host=kafka.example.org,outside.bootstrapPort=31089")
    release.expect_records()
    for port in 31089, 31090:
        release.expect_records(outside=f"kafka.example.org:{port}")
    assert f"walrus-2.{release.namespace}.svc:9091" in release.run("kcat", "-L", "-b", release.bootstrap)
    assert run("curl", "-sf", f"http://walrus.{release.namespace}.svc:8081/subjects") == "[]"


def load_balancers(release: Release) -> None:
    """A client elsewhere needs only the bootstrap address. The check gives the services their addresses."""
    release.start(3, "--set=outside.type=LoadBalancer", "--set-literal=outside.host=kafka-{node}.example.org",
                  "--set-literal=outside.annotations.dns=kafka-{node}.example.org")
    balanced = [service for service in release.get("services")["items"] if service["spec"]["type"] == "LoadBalancer"]
    assert len(balanced) == 4
    for number, service in enumerate(balanced, 1):
        address = f"198.51.100.{number}"
        status = json.dumps({"status": {"loadBalancer": {"ingress": [{"ip": address}]}}})
        release.kubectl("patch", "service", service["metadata"]["name"], "--subresource=status", "-p", status)
        with open("/etc/hosts", "a") as hosts:
            print(address, service["metadata"]["annotations"]["dns"], file=hosts)
        ask = ["ip", "netns", "exec", "outside", "kcat", "-L", "-b", f"{address}:9094"]
        until("kube-proxy", functools.partial(succeeds, *ask))
    release.expect_records(outside="kafka-bootstrap.example.org:9094")


def any_user(release: Release) -> None:
    """Nodes and hooks run as a user that the image does not know, as on OpenShift."""
    release.start(1, "--set=openShift=true,definition.topics.a.partitions=1",
                  "--set=podSecurityContext.runAsUser=1000680000,podSecurityContext.fsGroup=1000680000")
    assert Path(f"/proc/{release.processes()[0]}").stat().st_uid == 1000680000
    release.crash(0)
    release.wait_until_healthy(1)
    release.expect_records()


def issue_for_nodes(release: Release, name: str) -> Path:
    """Puts a certificate into the secret walrus-tls, with only the names that the chart of 0.3.0 needed."""
    authority, issued = release.directory / "certs", release.directory / name
    if not authority.exists():
        run("walrusctl", "tls", "init", authority)
    run("walrusctl", "--tls-dir", authority, "tls", "issue", "node", "walrus", "--out", issued,
        f"--host=walrus.{release.namespace}.svc", f"--host=*.walrus-nodes.{release.namespace}.svc")
    secret = release.kubectl("create", "secret", "generic", "walrus-tls", f"--from-file={issued}", "--dry-run=client",
                             "-o", "json")
    run("kubectl", "-n", release.namespace, "apply", "-f", "-", text=secret)
    return issued


def create_admin_secret(release: Release) -> None:
    authority = release.directory / "certs"
    release.kubectl("create", "secret", "tls", "walrus-admin", f"--cert={authority}/admin.pem",
                    f"--key={authority}/admin.key")


def login_of(release: Release, password: str) -> list[str]:
    settings = ["security.protocol=SASL_SSL", "sasl.mechanism=SCRAM-SHA-512", "sasl.username=alice",
                f"sasl.password={password}", f"ssl.ca.location={release.directory}/certs/ca.pem",
                "ssl.endpoint.identification.algorithm=https"]
    return [f"-X{setting}" for setting in settings]


def tls(release: Release) -> None:
    """TLS comes from a secret that is renewed. Without an administrator's secret, a pod has no permission."""
    issue_for_nodes(release, "first")
    release.install("--set=tls.secret=walrus-tls,login=scram")
    release.wait_until_ready()
    release.walrusctl("cluster", "health", status=4)
    admin = ["walrusctl", f"--tls-dir={release.directory}/certs", f"--endpoint=walrus.{release.namespace}.svc:7071"]
    release.run(*admin, "cluster", "health", "--wait", "--nodes=3")
    release.run(*admin, "topic", "create", "orders")
    release.run(*admin, "acl", "allow", "alice", "all", "topic:orders")
    login = login_of(release, run(*admin, "user", "create", "alice").strip())
    release.write_records(*login)
    renewed = (issue_for_nodes(release, "renewed") / "server.pem").read_text().splitlines()[1]
    connect = ["openssl", "s_client", "-connect", f"walrus-0.{release.namespace}.svc:9091"]
    until("the renewed certificate", lambda: renewed in attempt(*connect).stdout)
    release.upgrade("--set=image.tag=next")
    release.wait_until_ready()
    release.expect_records(*login)


def tls_exec(release: Release) -> None:
    """With an administrator's secret, walrusctl works in the pods and the hooks."""
    issue_for_nodes(release, "first")
    create_admin_secret(release)
    release.install("--set=replicas=4,tls.secret=walrus-tls,tls.admin=walrus-admin,login=scram")
    release.wait_until_healthy(4)
    release.walrusctl("impact", 1)
    release.walrusctl("topic", "create", "orders")
    release.upgrade("--set=replicas=3,removeNodes={3}")
    release.wait_until_healthy()
    assert release.members() == 3


def passwords(release: Release) -> None:
    """A user gets the password of a secret, and the next upgrade follows a change of it."""
    issue_for_nodes(release, "first")
    create_admin_secret(release)
    release.kubectl("create", "secret", "generic", "alice", "--from-literal=password=the-first-one")
    acl = {"permission": "allow", "principal": "alice", "operation": "all", "resource": "topic", "name": "orders"}
    wanted = json.dumps({"topics": {"orders": {}}, "acls": [acl]})
    said = release.install("--set=replicas=1,tls.secret=walrus-tls,tls.admin=walrus-admin,login=scram",
                           "--set=passwords.alice.secret=alice", f"--set-json=definition={wanted}")
    release.write_records(*login_of(release, "the-first-one"))
    release.kubectl("patch", "secret/alice", "-p", json.dumps({"stringData": {"password": "the-second-one"}}))
    said += release.upgrade()
    release.expect_records(*login_of(release, "the-second-one"))
    assert not succeeds("kcat", "-L", "-b", release.bootstrap, *login_of(release, "the-first-one"))
    assert not re.search("the-(first|second)-one", said + release.helm("get", "all", "walrus"))


def define_resources(group: str, *kinds: str) -> None:
    """Lets Kubernetes store these kinds of an operator that the lab does not have."""
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    for kind in kinds:
        plural = f"{kind.lower()}s"
        lab.create({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": f"{plural}.{group}"},
            "spec": {"group": group, "scope": "Namespaced", "names": {"kind": kind, "plural": plural},
                     "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}]},
        })
        run("kubectl", "wait", "--for=condition=Established", f"crd/{plural}.{group}")


def sign(release: Release, spec: Any, authority: str | None) -> None:
    """Makes the secret of a Certificate as cert-manager would. `authority` is the secret of its issuer."""
    def file(secret: str, ending: str) -> Path:
        return release.directory / f"{secret}.{ending}"

    name = spec["secretName"]
    subject = "".join(f"/O={one}" for one in spec.get("subject", {}).get("organizations", []))
    subject += f"/CN={spec['commonName']}" if "commonName" in spec else ""
    hosts = [f"DNS:{one}" for one in spec.get("dnsNames", [])] + [f"IP:{one}" for one in spec.get("ipAddresses", [])]
    uses = [use.replace(" auth", "Auth") for use in spec.get("usages", []) if use.endswith(" auth")]
    extensions = [f"basicConstraints=critical,CA:{str(spec.get('isCA', False)).upper()}"]
    extensions += [f"subjectAltName=critical,{','.join(hosts)}"] if hosts else []
    extensions += [f"extendedKeyUsage={','.join(uses)}"] if uses else []
    signer = ["-CA", file(authority, "crt"), "-CAkey", file(authority, "key")] if authority else []
    run("openssl", "req", "-x509", "-config", "/dev/null", "-newkey", "rsa:2048", "-nodes", "-days", 90,
        "-subj", subject or "/", *(word for one in extensions for word in ("-addext", one)), *map(str, signer),
        "-keyout", file(name, "key"), "-out", file(name, "crt"))
    release.kubectl("create", "secret", "generic", name, f"--from-file=tls.crt={file(name, 'crt')}",
                    f"--from-file=tls.key={file(name, 'key')}", f"--from-file=ca.crt={file(authority or name, 'crt')}")


def issuer(release: Release) -> None:
    """Nodes, the console and a scrape work with the certificates that the chart asks of cert-manager."""
    define_resources("cert-manager.io", "Certificate", "Issuer")
    define_resources("monitoring.coreos.com", "PodMonitor", "PrometheusRule")
    sign(release, {"secretName": "company", "commonName": "company", "isCA": True}, None)
    release.install("--set=tls.issuer.name=company,login=scram,console.enabled=true",
                    "--set=monitoring.podMonitor=true,monitoring.alerts=true,monitoring.tokenSecret=token")
    authorities = {one["metadata"]["name"]: one["spec"].get("ca", {}).get("secretName")
                   for one in release.get("issuers")["items"]} | {"company": "company"}
    wanted = [one["spec"] for one in release.get("certificates")["items"]]
    for spec in sorted(wanted, key=lambda spec: "isCA" not in spec):
        sign(release, spec, authorities[spec["issuerRef"]["name"]])
    release.wait_until_healthy()
    release.walrusctl("topic", "create", "orders", "--partitions=6")
    release.upgrade("--set=definition.topics.payments.partitions=1")

    scrape = release.get("podmonitor/walrus")["spec"]["podMetricsEndpoints"][0]["tlsConfig"]
    trusted = release.directory / "trusted.pem"
    secret = scrape["ca"]["secret"]
    trusted.write_bytes(base64.b64decode(release.get("secret", secret["name"])["data"][secret["key"]]))
    curl = ["curl", "--silent", "--show-error", "--location", "--cacert", str(trusted)]
    token = release.walrusctl("--quiet", "token", "create", "prometheus", "--role=viewer").strip()
    assert "walrus_health" in run(*curl, "--oauth2-bearer", token, f"https://{scrape['serverName']}:7071/metrics")

    release.kubectl("rollout", "status", "deployment/walrus-console", "--timeout=2m")
    page = run(*curl, f"https://walrus-console.{release.namespace}.svc:7070/topics")
    assert "password" in page and "orders" not in page, page
