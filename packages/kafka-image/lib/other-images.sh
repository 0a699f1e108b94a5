# shellcheck shell=bash
# What the start scripts of Bitnami's, Debezium's and wurstmeister's images do before Kafka reads its settings.
# The meaning of the KAFKA_* variables is left to `walrusd config import`.

# adopt_debezium_variables [FILE]: they have no prefix, so they count only without the settings of another image.
adopt_debezium_variables() {
    [ -n "${ZOOKEEPER_CONNECT-}${NODE_ROLE-}${NODE_ID-}${BROKER_ID-}${ADVERTISED_HOST_NAME-}" ] || return 0
    [ -z "${KAFKA_NODE_ID-}${!KAFKA_CFG_*}${1-}" ] || return 0
    local address listeners=PLAINTEXT://:${KAFKA_PORT:-${PORT:-9092}}
    local controller=CONTROLLER://:${CONTROLLER_PORT:-9093}
    read -r address _ < <(hostname -i) || address=$HOSTNAME
    address=${KAFKA_ADVERTISED_HOST_NAME:-${ADVERTISED_HOST_NAME:-${HOST_NAME:-$address}}}
    [ "$address" != 0.0.0.0 ] || address=$HOSTNAME
    address=PLAINTEXT://$address:${KAFKA_ADVERTISED_PORT:-${ADVERTISED_PORT:-9092}}
    if [ -z "${KAFKA_BROKER_ID-}" ]; then
        export KAFKA_NODE_ID=${NODE_ID:-${BROKER_ID:-1}}
    fi
    if [ -n "${KAFKA_CONTROLLER_QUORUM_VOTERS-}" ]; then
        export KAFKA_CONTROLLER_LISTENER_NAMES=${KAFKA_CONTROLLER_LISTENER_NAMES:-CONTROLLER}
        case ${NODE_ROLE-} in
        broker) export KAFKA_PROCESS_ROLES=${KAFKA_PROCESS_ROLES:-broker} ;;
        controller) export KAFKA_PROCESS_ROLES=${KAFKA_PROCESS_ROLES:-controller} && listeners=$controller address= ;;
        *) export KAFKA_PROCESS_ROLES=${KAFKA_PROCESS_ROLES:-broker,controller} && listeners+=,$controller ;;
        esac
    elif [ -n "${ZOOKEEPER_CONNECT-}" ]; then
        export KAFKA_ZOOKEEPER_CONNECT=$ZOOKEEPER_CONNECT
    fi
    if [ -z "${KAFKA_ADVERTISED_LISTENERS-}" ] && [[ ${KAFKA_LISTENERS:-PLAINTEXT://} = *PLAINTEXT://* ]]; then
        export KAFKA_ADVERTISED_LISTENERS=$address KAFKA_LISTENERS=${KAFKA_LISTENERS:-$listeners}
    elif [ -n "${KAFKA_CONTROLLER_QUORUM_VOTERS-}" ]; then
        export KAFKA_LISTENERS=${KAFKA_LISTENERS:-$listeners}
    fi
    export KAFKA_CREATE_TOPICS=${KAFKA_CREATE_TOPICS:-${CREATE_TOPICS-}}
}

# take_from_command COMMAND VARIABLE: runs the command in the variable COMMAND. Its output replaces each
# _{COMMAND} in the listeners, or else becomes the default of VARIABLE.
take_from_command() {
    local output name is_used=false
    [ -n "${!1-}" ] || return 0
    if ! output=$(bash -o pipefail -c "${!1}") || [ -z "$output" ]; then
        fail "the command in $1 has failed or printed nothing; this image has few programs" \
            "remove $1, and give the value itself, for example in $2"
    fi
    for name in KAFKA_LISTENERS KAFKA_ADVERTISED_LISTENERS; do
        if [[ ${!name-} = *"_{$1}"* ]]; then
            export "$name=${!name//"_{$1}"/"$output"}"
            is_used=true
        fi
    done
    $is_used || export "$2=${!2:-$output}"
    unset "$1"
}

run_variable_commands() {
    take_from_command HOSTNAME_COMMAND KAFKA_ADVERTISED_HOST_NAME
    take_from_command PORT_COMMAND KAFKA_ADVERTISED_PORT
    take_from_command BROKER_ID_COMMAND KAFKA_BROKER_ID
    take_from_command RACK_COMMAND KAFKA_BROKER_RACK
    take_from_command KAFKA_BROKER_ID_COMMAND KAFKA_CFG_BROKER_ID
    take_from_command KAFKA_NODE_ID_COMMAND KAFKA_CFG_NODE_ID
    take_from_command KAFKA_CONTROLLER_QUORUM_VOTERS_COMMAND KAFKA_CFG_CONTROLLER_QUORUM_VOTERS
}

# Bitnami's and wurstmeister's images run these before the broker. One that fails stops the start.
run_init_scripts() {
    local script
    for script in /docker-entrypoint-initdb.d/*.sh; do
        [ -f "$script" ] || continue
        echo "running $script"
        if [ -x "$script" ]; then "$script"; else bash "$script"; fi || fail "$script has failed"
    done
    bash -c "${CUSTOM_INIT_SCRIPT-}" || fail "the command in CUSTOM_INIT_SCRIPT has failed"
}
