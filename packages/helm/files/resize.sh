# shellcheck shell=sh disable=SC2154 # jobs.yaml sets the variables.
# Removes the members that will have no pod if `remove` names them, and fails if it does not.
export WALRUS_ENDPOINTS="$endpoint"
said=$(walrusctl cluster resize "$nodes" --dry-run --answer-timeout 5s 2>&1)
case $? in
0) exit 0 ;;
6) ;; # There are such members.
*)
    echo "$said" | head -n 2
    if "$is_shrinking"; then
        echo "Only a running cluster can remove nodes, and only with the image of 0.4.0 or newer."
        exit 1
    fi
    # This upgrade or rollback may be the one that repairs the cluster.
    echo "The cluster cannot be asked for its members, so they were not compared with replicas."
    exit 0
    ;;
esac
if [ "$0" = rollback ]; then
    echo "This revision has $nodes replicas, and the cluster has more members. A rollback removes none."
    echo "Helm accepts no upgrade now until you roll back to the revision that helm history calls deployed."
    exit 1
fi
for _ in 1 2 3; do
    walrusctl cluster resize "$nodes" ${remove:+--remove "$remove"} --yes --wait --timeout 24h && exit
    # 5 means that no node responded. The service may have led to one that was just removed.
    [ $? = 5 ] || break
    sleep 5
done
echo "No pod was changed. The flag --remove is the value removeNodes."
exit 1
