# shellcheck shell=sh disable=SC2154 # jobs.yaml sets the variables.
# Checks the settings and the definition with the new image. The arguments are those of a node.
if "$has_issuer"; then
    # cert-manager is asked only after this hook, so other certificates stand in for its own.
    walrusctl --quiet tls init /etc/walrus-tls/made >/dev/null && mv /etc/walrus-tls/made/* /etc/walrus-tls || exit
fi
if walrusd config check --help >/dev/null 2>&1; then
    walrusd config check "$@" || exit
else
    # The image of 0.3.0 has only this command, which also rejects unknown names and wrong values.
    walrusd config print "$@" >/dev/null || exit
fi
if [ -z "$POD_ZONE" ]; then
    echo "WARNING: this pod has no zone, so the nodes will probably have no rack."
    echo "Racks need Kubernetes 1.35, and machines with the label topology.kubernetes.io/zone."
fi
"$is_defined" || exit 0

# cert-manager may not have made the certificates yet.
[ -e "$WALRUS_TLS_DIR/ca.pem" ] || unset WALRUS_TLS_DIR
set -- --file /etc/walrus-job/definition.yaml
walrusctl apply "$@" --check || exit
[ -n "$endpoint" ] || exit 0
"$prune" && set -- "$@" --prune
said=$(walrusctl apply "$@" --dry-run --endpoint "$endpoint" --answer-timeout 5s 2>&1)
case $? in
0) ;;
6) echo "$said" && exit 1 ;;
# This upgrade may be the one that repairs the cluster.
*) printf 'the definition was not compared with the cluster:\n%s\n' "$said" ;;
esac
