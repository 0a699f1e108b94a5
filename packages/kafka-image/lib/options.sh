# shellcheck shell=bash
# Errors, and the command lines of the scripts that need no broker. A script sets `usage`, and then calls `parse_options`.

tool=$(basename "$0" .sh)
usage=
# The value of each option that was given. The values of a repeated option are on separate lines.
declare -A given=()
# The arguments that belong to no option.
operands=()

# fail WHAT [NEXT]: ends with status 1, as Kafka's tools do after any error.
fail() {
    echo "$tool: $1" >&2
    [ $# = 1 ] || echo "  next: $2" >&2
    exit 1
}

fail_usage() {
    fail "$1" "see what this image supports: $tool --help"
}

has() {
    [ -n "${given[$1]+set}" ]
}

# find_option NAME KNOWN...: prints the entry of KNOWN for NAME. Kafka also accepts an unambiguous beginning.
find_option() {
    local name=$1 entry candidates=()
    shift
    for entry in "$@"; do
        if [ "${entry%%=*}" = "$name" ]; then
            echo "$entry"
            return
        elif [[ $name = --?* && $entry = "$name"* ]]; then
            candidates+=("$entry")
        fi
    done
    [ ${#candidates[@]} = 1 ] && echo "${candidates[0]}"
}

# parse_options 'KNOWN...' ARGUMENT...: fills `given` and `operands`.
# An entry of KNOWN is --flag, --option= with one value, or --option=+ which may be repeated.
parse_options() {
    local known argument entry name value
    read -r -d '' -a known <<<"$1" || true
    shift
    while [ $# -gt 0 ]; do
        argument=$1
        shift
        case $argument in
        --help | -h) echo "$usage" && exit 0 ;;
        -?*) ;;
        *) operands+=("$argument") && continue ;;
        esac
        entry=$(find_option "${argument%%=*}" "${known[@]}") ||
            fail_usage "the option ${argument%%=*} is not supported: this script maps only a part of the tool to Walrus"
        name=${entry%%=*} value=
        if [[ $argument = *=* ]]; then
            [[ $entry = *=* ]] || fail_usage "$name takes no value"
            value=${argument#*=}
        elif [[ $entry = *=* ]]; then
            [[ $# -gt 0 && $1 != --* ]] || fail_usage "$name needs a value"
            value=$1
            shift
        fi
        if has "$name"; then
            [[ $entry != *= ]] || fail_usage "$name is given twice"
            value=${given[$name]}$'\n'$value
        fi
        given[$name]=$value
    done
}

# allow_only ACTION OPTION...: rejects the options that would have no effect on ACTION.
allow_only() {
    local name
    for name in "${!given[@]}"; do
        [[ " $* " = *" $name "* ]] || fail_usage "$name cannot be used with $1"
    done
}

# require_number WHAT VALUE. Leading zeros are rejected because the shell would read them as octal.
require_number() {
    [[ $2 =~ ^(0|[1-9][0-9]{0,8})$ ]] || fail_usage "$1 must be a number, but is '$2'"
}
