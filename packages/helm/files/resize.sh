# shellcheck shell=sh disable=SC2154 # jobs.yaml sets the variables.
# Removes the members that will have no pod if `remove` names them, and fails if it does not.
export WALRUS_ENDPOINTS="$endpoint"
if ! said=$(walrusctl cluster resize --help 2>&1 >/dev/null && walrusctl node list --answer-timeout 5s 2>&1); then
    if "$is_shrinking"; then
        printf '%s\n' "$said" "Only a running cluster can remove nodes. Start it with all its replicas first."
        exit 1
    fi
    # This upgrade or rollback may be the one that repairs the cluster.
    echo "the members were not compared with replicas, because the cluster cannot be asked:"
    echo "$said" | head -n 2
    exit 0
fi
walrusctl cluster resize "$nodes" ${remove:+--remove "$remove"} --yes --wait --timeout 24h && exit
echo "No pod was changed. Only helm upgrade removes members, and only those in the value removeNodes."
exit 1
