"""Kubernetes on the lab's machine: the control plane, a kubelet, kube-proxy and CoreDNS."""

import json
import resource
import secrets
import subprocess
from pathlib import Path

import images
from machine import ADDRESS, CACHE
from shell import Word, run, succeeds, until

PODS = "10.244.0.0/22"
ZONE = "topology.kubernetes.io/zone"
# A DNS server that denies every name, for checks that need a failing one.
DENYING_DNS_PORT = 5300
VOLUMES = 200


def write(name: str, contents: object) -> str:
    Path(name).write_text(json.dumps(contents))
    return name


def start(program: str, *arguments: Word) -> None:
    """The program runs until the lab ends."""
    with open(f"logs/{program}.log", "w") as log:
        subprocess.Popen([program, *map(str, arguments)], stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def create(*objects: object) -> None:
    run("kubectl", "create", "-f", "-", text=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


def start_api_server() -> None:
    token = secrets.token_hex()
    Path("tokens.csv").write_text(f"{token},lab,lab,system:masters\n")
    run("openssl", "genrsa", "-out", "accounts.key")
    write("kubeconfig", {
        "apiVersion": "v1", "kind": "Config", "current-context": "lab",
        "clusters": [{"name": "lab", "cluster": {"server": f"https://{ADDRESS}:6443",
                                                 "insecure-skip-tls-verify": True}}],
        "users": [{"name": "lab", "user": {"token": token}}],
        "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "lab"}}],
    })
    Path("kubeconfig").chmod(0o600)
    start("etcd", "--data-dir=/run/etcd")
    start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--advertise-address={ADDRESS}", "--cert-dir=api",
          "--token-auth-file=tokens.csv", "--authorization-mode=RBAC", "--service-cluster-ip-range=10.96.0.0/16",
          "--service-account-issuer=lab", "--service-account-key-file=accounts.key",
          "--service-account-signing-key-file=accounts.key", "--kubelet-preferred-address-types=InternalIP",
          # Pods get the zone of their machine, as by default from 1.35 on.
          "--feature-gates=PodTopologyLabelsAdmission=true")


def start_containerd() -> None:
    Path("cni").mkdir()
    bridge = {"type": "bridge", "isDefaultGateway": True, "hairpinMode": True,
              "ipam": {"type": "host-local", "subnet": PODS}}
    write("cni/lab.conflist", {"cniVersion": "1.0.0", "name": "lab", "plugins": [bridge]})
    Path("containerd.toml").write_text(f"""
        version = 2
        [plugins."io.containerd.internal.v1.opt"]
        path = "/var/lib/containerd-opt"
        [plugins."io.containerd.grpc.v1.cri"]
        sandbox_image = "{images.PAUSE}"
        disable_apparmor = true
        restrict_oom_score_adj = true
        cni.bin_dir = "{CACHE}/debian/usr/lib/cni"
        cni.conf_dir = "{Path.cwd()}/cni"
    """)
    start("containerd", "--config=containerd.toml")
    until("containerd", lambda: succeeds("ctr", "version"))


def start_node() -> None:
    kubelet = write("kubelet.json", {
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "",
        # It must not change the real machine, nor react to how full that is.
        "protectKernelDefaults": True, "oomScoreAdj": 0, "makeIPTablesUtilChains": False, "failSwapOn": False,
        "maxOpenFiles": resource.getrlimit(resource.RLIMIT_NOFILE)[1], "volumePluginDir": "/var/lib/plugins",
        "imageGCHighThresholdPercent": 100, "evictionHard": {"memory.available": "1Mi"},
        "localStorageCapacityIsolation": False,
    })
    start("kubelet", "--kubeconfig=kubeconfig", f"--config={kubelet}", f"--node-ip={ADDRESS}",
          f"--node-labels={ZONE}=a")
    proxy = write("proxy.json", {
        "apiVersion": "kubeproxy.config.k8s.io/v1alpha1", "kind": "KubeProxyConfiguration",
        "clientConnection": {"kubeconfig": "kubeconfig"}, "mode": "nftables", "clusterCIDR": PODS, "oomScoreAdj": 0,
        "conntrack": {"maxPerCore": 0, "tcpCloseWaitTimeout": "0s", "tcpEstablishedTimeout": "0s"},
    })
    start("kube-proxy", f"--config={proxy}")


def start_dns(ttl: int) -> None:
    deny = "template ANY ANY {\n rcode NXDOMAIN\n }"
    cache = f"cache {ttl}" if ttl else ""
    Path("Corefile").write_text(f"""
        cluster.local {{
            bind {ADDRESS}
            kubernetes {{
                kubeconfig {Path.cwd()}/kubeconfig lab
                ttl {ttl}
            }}
            {cache}
        }}
        .:53 .:{DENYING_DNS_PORT} {{
            bind {ADDRESS}
            {deny}
        }}
    """)
    start("coredns", "-conf", "Corefile")


def create_volumes() -> None:
    """Directories stand in for disks. Their claims can be raised, but no driver grows anything."""
    objects: list[object] = [{
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner",
        "metadata": {"name": "lab", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}},
        "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": True,
    }]
    anywhere = {"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/os", "operator": "Exists"}]}]}
    for number in range(VOLUMES):
        directory = Path.cwd() / f"volumes/{number}"
        (directory / "lost+found").mkdir(mode=0o700, parents=True)
        objects.append({
            "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"},
            "spec": {"storageClassName": "lab", "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Ti"},
                     "local": {"path": str(directory)}, "nodeAffinity": {"required": anywhere}},
        })
    create(*objects)


def start_kubernetes(dns_ttl: int) -> None:
    """Its files and logs go to the working directory."""
    start_api_server()
    start_containerd()
    images.load_all(Path.cwd())
    until("the API server", lambda: succeeds("kubectl", "get", "--raw", "/readyz"))
    alone = ["--kubeconfig=kubeconfig", "--leader-elect=false", "--secure-port=0"]
    start("kube-controller-manager", *alone, "--service-account-private-key-file=accounts.key", "--kube-api-qps=200")
    start("kube-scheduler", *alone)
    start_node()
    start_dns(dns_ttl)
    create_volumes()
    until("the kubelet", lambda: succeeds("kubectl", "wait", "--for=condition=Ready", "node/machine"))
