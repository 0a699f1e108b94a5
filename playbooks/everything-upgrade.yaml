# yaml-language-server: $schema=schema.json
#
# The rounds of everything.yaml, each on nodes of an older version that are upgraded first.
#
#   walrusctl playbook run playbooks/everything-upgrade.yaml --set old=/opt/walrus-0.2/walrusd

playbook: 1
about: Nodes are upgraded while random combinations of all features are in use
include: everything.yaml

vars:
  old: walrusd
  new: walrusd

cluster:
  walrusd: ${old}

rounds:
  lasts: 20m
  first:
    upgrade:
      upgrade: all
      to: ${new}
    finish:
      finish-upgrade:
