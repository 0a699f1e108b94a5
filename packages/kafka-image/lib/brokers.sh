# shellcheck shell=bash
# Finds the brokers through a client port, which is all that an init container knows. walrusctl describes a
# cluster only through the admin port, so the two requests for that are sent from here.

# shellcheck source=packages/kafka-image/lib/options.sh
. /opt/kafka/lib/options.sh

# Kafka's tools wait this long for a broker, and init containers rely on that.
WAIT_S=60
ANSWER_S=5
RESPONSE_BYTES_MAX=65536

# The bootstrap servers as HOST:PORT, with commas between them.
servers=
# What `describe_cluster` has found. A broker is "ID HOST:PORT RACK".
cluster_id='' brokers=()
# The bytes of the last response as numbers, the position in them, and what was read there last.
bytes=() position=0 field=

# set_servers LIST: Kafka also accepts PLAINTEXT://HOST:PORT, and :PORT for this machine.
set_servers() {
    local addresses address
    IFS=', ' read -ra addresses <<<"$1"
    for address in "${addresses[@]}"; do
        address=${address##*://}
        [[ $address =~ ^(.*):([0-9]+)$ ]] || fail_usage "'$address' is not an address like kafka:9092"
        case ${BASH_REMATCH[1]} in
        '' | 0.0.0.0) address=localhost:${BASH_REMATCH[2]} ;;
        esac
        servers+=${servers:+,}$address
    done
    [ -n "$servers" ] || fail_usage "the list of bootstrap servers is empty"
}

# ask HOST:PORT FRAME: sends a request, given in printf's escapes, and fills `bytes` with the response.
ask() {
    local host=${1%:*} response
    # shellcheck disable=SC2016 # The inner shell expands these, within the time limit.
    response=$(timeout "$ANSWER_S" bash -ec '
        exec 3<>"/dev/tcp/$1/$2"
        printf "$3" >&3
        size=$(($(head -c 4 <&3 | od -An -tu4 --endian=big)))
        ((size > 4 && size <= $4))
        head -c "$size" <&3 | od -An -v -tu1 -w"$size"' - "${host//[][]/}" "${1##*:}" "$2" "$RESPONSE_BYTES_MAX" 2>/dev/null
    ) || return 1
    read -ra bytes <<<"$response"
    # The correlation id comes first.
    position=4
}

# read_number SIZE: fails at the end of the response.
read_number() {
    local byte
    ((position + $1 <= ${#bytes[@]})) || return 1
    field=0
    for byte in "${bytes[@]:position:$1}"; do
        field=$((field * 256 + byte))
    done
    position=$((position + $1))
}

read_string() {
    read_number 2 || return 1
    local length=$field
    case $length in
    65535) field=null ;;
    0) field= ;;
    *)
        ((position + length <= ${#bytes[@]})) || return 1
        printf -v field '\\x%02x' "${bytes[@]:position:length}"
        printf -v field %b "$field"
        position=$((position + length))
        ;;
    esac
}

# read_metadata HOST:PORT: Metadata, version 4, without topics.
read_metadata() {
    local count id host port
    ask "$1" '\0\0\0\x0f\0\x03\0\x04\0\0\0\x01\xff\xff\0\0\0\0\0' || return 1
    # The throttle time stands before the number of brokers.
    read_number 4 && read_number 4 || return 1
    brokers=()
    for ((count = field; count > 0; count--)); do
        read_number 4 && id=$field && read_string && host=$field && read_number 4 && port=$field && read_string ||
            return 1
        brokers+=("$id $host:$port $field")
    done
    # shellcheck disable=SC2034 # kafka-cluster prints it.
    read_string && cluster_id=$field
}

# Asks the bootstrap servers in turn. Fails unless one of them names a broker.
describe_cluster() {
    local addresses address
    IFS=, read -ra addresses <<<"$servers"
    for address in "${addresses[@]}"; do
        if read_metadata "$address" && [ ${#brokers[@]} -gt 0 ]; then
            return 0
        fi
    done
    brokers=()
    return 1
}

# await_brokers COUNT SECONDS
await_brokers() {
    local end=$((SECONDS + $2))
    until describe_cluster && [ ${#brokers[@]} -ge "$1" ]; do
        [ "$SECONDS" -lt "$end" ] || return 1
        sleep 0.2
    done
}

# topic_is_missing NAME: true only if the cluster says so, which walrusctl reports with status 3.
topic_is_missing() {
    local status=0
    walrusctl --quiet topic describe --bootstrap "$servers" -- "$1" >/dev/null 2>&1 || status=$?
    [ "$status" = 3 ]
}

fail_unreachable() {
    fail "no broker responds at $servers" "check the address, and the log of the broker's container"
}

# Waits for a broker at --bootstrap-server.
connect() {
    require --bootstrap-server
    set_servers "${given[--bootstrap-server]}"
    await_brokers 1 "$WAIT_S" || fail_unreachable
}
