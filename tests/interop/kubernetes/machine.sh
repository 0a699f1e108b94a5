#!/usr/bin/env bash
# machine.sh SCRATCH COMMAND...: process 1 of the lab's namespaces. It makes them look like a machine
# and runs the command. Nothing here reaches the real machine, and no route leads out.
set -eu
scratch=$1
shift
hostname machine

mount -t sysfs none /sys
mount -t tmpfs none /sys/fs/cgroup
mkdir /sys/fs/cgroup/{systemd,unified}
mount -t cgroup -o none,name=systemd none /sys/fs/cgroup/systemd
mount -t cgroup2 none /sys/fs/cgroup/unified
for controller in blkio cpu cpuacct cpuset devices freezer memory pids; do
    mkdir "/sys/fs/cgroup/$controller"
    mount -t cgroup -o "$controller" none "/sys/fs/cgroup/$controller"
done

# cover PATH: the directory or file becomes an empty one in the scratch directory.
cover() {
    local own=$scratch/machine$1
    mkdir -p "$(dirname "$own")"
    if [ -d "$1" ]; then mkdir -p "$own"; else touch "$own"; fi
    mount --bind "$own" "$1"
}
mount -t tmpfs none /run
cover /var/lib
cover /var/log
cover /etc/hosts
cover /etc/resolv.conf
printf '%s\n' "nameserver 192.0.2.1" "search cluster.local" "options ndots:5" >/etc/resolv.conf
printf '%s\n' "127.0.0.1 localhost" "192.0.2.1 machine kafka.example.org" >/etc/hosts

# These belong to the whole kernel. The kubelet insists on four values, and is shown files with them.
for directory in /proc/sys/{fs,kernel,vm}; do
    mount --bind -o ro "$directory" "$directory"
done
while read -r name value; do
    cover "/proc/sys/$name"
    echo "$value" >"$scratch/machine/proc/sys/$name"
done <<VALUES
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
VALUES
# Containers must see the volumes that the kubelet mounts later.
mount --make-rshared /

# The namespace "outside" is a host beside Kubernetes, which reaches node ports and load balancers.
ip netns add outside
ip -batch - <<COMMANDS
link set lo up
link add eth0 up type veth peer name eth0 netns outside
address add 192.0.2.1/24 dev eth0
route add 10.96.0.0/16 dev eth0
route add 198.51.100.0/24 dev eth0
COMMANDS
ip -netns outside -batch - <<COMMANDS
link set lo up
link set eth0 up
address add 192.0.2.2/24 dev eth0
route add 198.51.100.0/24 via 192.0.2.1
COMMANDS
echo 1 >/proc/sys/net/ipv4/ip_forward
echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables

# No exec: process 1 has to collect the orphans that containers leave.
"$@" <&0 &
wait $!
