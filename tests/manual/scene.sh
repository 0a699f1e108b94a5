# shellcheck shell=bash
# What the hidden scripts of a page can call. Node N has the ports 9090+N, 6000+N and 7070+N, keeps
# its data in data/N, and writes its log to nodeN.log.

# The nodes of this page, by id: the process, and the flags of the last start.
declare -A process_of flags_of

# Several pages share a small machine, so nodes have the smallest write-ahead log. A page may write
# other settings to this file.
default_settings() {
    echo 'storage: { wal-ring-bytes: 64MiB, hot-tail-bytes: 32MiB }' >scene.yaml
}

# start_node N [FLAG...]: starts a node without waiting. Without flags it gets those of its last start.
start_node() {
    local id=$1 flags
    shift
    [ $# = 0 ] || flags_of[$id]=$*
    read -ra flags <<<"${flags_of[$id]-}"
    walrusd --node-id "$id" --data-dir "data/$id" --config scene.yaml --client-port $((9090 + id)) \
        --raft-port $((6000 + id)) --admin-port $((7070 + id)) "${flags[@]}" >>"node$id.log" 2>&1 &
    process_of[$id]=$!
    disown
}

# signal_node SIGNAL N
signal_node() {
    kill -s "$1" "${process_of[$2]}"
}

# end_node SIGNAL N: sends KILL or TERM, and waits until the process has ended.
end_node() {
    signal_node "$1" "$2"
    while kill -0 "${process_of[$2]}" 2>/dev/null; do sleep 0.1; done
    unset "process_of[$2]"
}

# wait_for PATTERN COMMAND...: repeats a command until its output has this extended regular expression,
# in any letter case.
wait_for() {
    local pattern=$1 deadline=$((SECONDS + 60)) printed
    shift
    until printed=$("$@" 2>&1 || true) && grep -qiE -- "$pattern" <<<"$printed"; do
        if [ $SECONDS -gt $deadline ]; then
            printf '%s has not printed %s, but:\n%s\n' "$*" "$pattern" "$printed"
            return 1
        fi
        sleep 0.3
    done
}

# one_node [FLAG...]: starts node 1 and waits until it is healthy.
one_node() {
    start_node 1 "$@"
    walrusctl -q cluster health --wait --timeout 90s
}

# cluster COUNT [FLAG...]: starts at least three nodes and waits until they are healthy.
# In a flag, {} stands for the id of the node.
cluster() {
    local count=$1 id peers
    shift
    peers=$(seq -s , -f 127.0.0.1:%g 6001 $((6000 + count)))
    for id in $(seq "$count"); do
        start_node "$id" --peers "$peers" "${@//\{\}/$id}"
    done
    for id in $(seq "$count"); do
        walrusctl -q --endpoint 127.0.0.1:$((7070 + id)) cluster health --wait --timeout 90s
    done
    wait_for '"voters": [3-9]' walrusctl raft status -o json
}

# reset_scene: kills all nodes and deletes their data, for a new situation on the same page.
reset_scene() {
    local id
    for id in "${!process_of[@]}"; do
        if kill -0 "${process_of[$id]}" 2>/dev/null; then end_node KILL "$id"; fi
    done
    process_of=()
    flags_of=()
    rm -rf data
    default_settings
}

default_settings
