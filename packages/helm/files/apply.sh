# shellcheck shell=sh disable=SC2154 # jobs.yaml sets the variables.
# Applies the definition.
export WALRUS_ENDPOINTS="$endpoint"
# New topics should be placed on all nodes. But a cluster that stays degraded gets its definition too.
walrusctl cluster health --quiet --wait --nodes "$nodes" --timeout 3m >/dev/null

set -- --file /etc/walrus-job/definition.yaml --yes --reason "helm, definition $digest"
"$prune" && set -- "$@" --prune
for attempts_left in 2 1 0; do
    # A confirmation stays in the values, so it counts only for the changes that it was given for.
    # Otherwise a later upgrade would prune a topic that somebody has created since.
    plan=$(walrusctl apply "$@" --dry-run | sed -n '/^Changes:/,/^[A-Z]/p' | sha256sum | cut -c1-8)
    if [ "${confirm#*@}" = "$plan" ]; then
        walrusctl apply "$@" --confirm "${confirm%@*}"
    else
        walrusctl apply "$@"
    fi
    status=$?
    # The node that was asked may be the next one to restart. An apply can be repeated.
    case $status:$attempts_left in
    [15]:[12]) sleep 10 ;;
    *) break ;;
    esac
done
[ "$status" = 0 ] && exit
echo "The pods have their new values, but the definition is not applied."
echo "If the plan asks for a text like delete-2, repeat the upgrade with --set apply.confirm=delete-2@$plan"
exit "$status"
