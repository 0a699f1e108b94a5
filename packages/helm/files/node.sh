# shellcheck shell=sh
# Runs walrusd, and keeps the pod's address for a moment after a stop. Clients reconnect at once, before
# they know the new leaders. A refusal costs them nothing, but they wait 30 s for an address that is gone.
linger=0
walrusd "$@" &
node=$!
trap 'kill -HUP $node' HUP
trap 'linger=4; kill -TERM $node' TERM
# A signal interrupts the wait.
while wait $node; status=$?; kill -0 $node 2>/dev/null; do :; done
sleep $linger
exit $status
