# For each planted bug, a run that finds it: a seed, or the name of a kept scenario. The command
# `planted` plays it first, and searches only if it has stopped finding the bug. Then put the seed
# that the search prints here. Seeds of the bugs in OF_DAMAGED_FILES are played with --damage.
schema-ids-shared: a-failback-keeps-the-meaning-of-each-schema-id
replaced-id-lost: a-failback-keeps-the-meaning-of-each-schema-id
demotion-takes-retention: a-switch-to-a-small-standby-deletes-nothing
old-deletions-followed: a-switch-to-a-late-standby-deletes-nothing
switch-reverts-config: a-mirror-obeys-no-older-config
mirror-compacts-early: a-mirror-obeys-no-older-config
revocation-not-copied: a-switch-to-a-late-standby-deletes-nothing
