# shellcheck shell=bash
# What the start scripts of both images share. It needs options.sh.

SETTINGS=/tmp/walrusd.yaml
# The translation writes keys and passwords here.
# shellcheck disable=SC2034
SECRETS=/tmp/walrus-secrets
# kafka-storage leaves the values of --add-scram here, one on each line.
# shellcheck disable=SC2034
SCRAM_USERS=/tmp/walrus-scram-users

# node_setting NAME [SECTION]: prints one of the translated settings. The default section is `node`.
node_setting() {
    sed -n "/^${2:-node}:/,/^[a-z]/s/^  $1: \"\?\([^\"]*\)\"\?  #.*/\1/p" "$SETTINGS"
}

# Docker creates the source of a bind mount as root, so a wrong owner is a frequent mistake.
check_owner() {
    local directory=$1 user owner
    while [ ! -e "$directory" ]; do
        directory=$(dirname "$directory")
    done
    if [ -w "$directory" ] && [ -x "$directory" ]; then
        return
    fi
    user=$(id -u)
    owner=$(stat -c %u "$directory")
    if [ "$(stat -c %m "$directory")" = / ]; then
        fail "user $user cannot write to the data directory $1, because $directory belongs to user $owner" \
            "give the service user: \"$owner\", or leave out the setting that names this directory"
    fi
    fail "user $user cannot write to $directory, which belongs to user $owner" \
        "give the service user: \"$owner\", or run chown -R $user on the mounted directory or volume"
}

# Prints their names. Some, like KAFKA_..._SCRAM-SHA-512_..., are not variables of the shell.
kafka_variables() {
    local name
    while IFS='=' read -r -d '' name _; do
        if [[ $name = KAFKA_* ]]; then
            echo "$name"
        fi
    done < <(env -0)
}

# exec_node [VARIABLE]...: runs walrusd with the translated settings, and without these variables. It would take
# those of Kafka for a mistake, so they are removed too.
exec_node() {
    local name removed=()
    for name in "$@" $(kafka_variables); do
        removed+=(-u "$name")
    done
    # Listeners without TLS are what the settings ask for, so the node need not warn of them.
    exec env "${removed[@]}" walrusd --insecure --config "$SETTINGS"
}
