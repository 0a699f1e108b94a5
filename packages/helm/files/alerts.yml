# Made by .ci/packages --write, from packages/monitoring/alerts.yml.
# Alert rules for Prometheus. Each cluster is a job whose name begins with "walrus".
groups:
  - name: walrus
    rules:
      # All nodes that report must agree, because one node may only be cut off from the others.
      - alert: WalrusFailed
        expr: min by (job) (walrus_health{verdict="failed"}) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Some clients cannot write or read"
          next: "walrusctl cluster health"
          runbook: docs/runbooks.md#walrusfailed
      # Only causes fire, not their consequences. The delay leaves time to restart a node.
      - alert: WalrusFinding
        expr: max by (job, code, subject) (walrus_health_finding{severity!="note", caused_by="", code!="overloaded"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }}: {{ $labels.code }}"
          next: "walrusctl cluster health"
          runbook: docs/runbooks.md#walrusfinding
      - alert: WalrusTrouble
        expr: max by (job, code, subject) (walrus_health_trouble{severity!="note", code!="disk_filling"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }}: {{ $labels.code }}"
          next: "walrusctl why"
          runbook: docs/runbooks.md#walrustrouble
      - alert: WalrusNodeDown
        expr: up{job=~"walrus.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          next: "check that walrusd runs there"
          runbook: docs/runbooks.md#walrusnodedown
      - alert: WalrusNoVerdict
        expr: max by (job) (up{job=~"walrus.*"}) unless on (job) walrus_health
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node reports a verdict: all nodes are down, or wait for each other"
          next: "start the nodes, and read their logs"
          runbook: docs/runbooks.md#walrusnoverdict
      - alert: WalrusNodeNotReady
        expr: max by (job, instance) (walrus_state{state="ready"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} serves no clients"
          next: "walrusctl why node NODE"
          runbook: docs/runbooks.md#walrusnodenotready
      - alert: WalrusOverloaded
        expr: max by (job, subject) (walrus_health_finding{code="overloaded", severity="warning"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }} is short of CPU time or memory"
          next: "walrusctl cluster health"
          runbook: docs/runbooks.md#walrusoverloaded
      - alert: WalrusDiskFullSoon
        expr: predict_linear(walrus_disk_free_bytes[30m], 4 * 3600) < walrus_disk_reserve_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} will be full within four hours"
          next: "give the disk more space"
          runbook: docs/runbooks.md#walrusdiskfullsoon
      - alert: WalrusGroupLosesRecords
        expr: min by (job, group) (walrus_group_retention_risk_seconds) < 3600
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Within an hour, retention deletes records that {{ $labels.group }} has not read"
          next: "walrusctl why group NAME"
          runbook: docs/runbooks.md#walrusgrouplosesrecords
      - alert: WalrusTransactionOpen
        expr: walrus_last_stable_offset_age_seconds > 600
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A transaction holds consumers back at {{ $labels.instance }}"
          next: "walrusctl txn list"
          runbook: docs/runbooks.md#walrustransactionopen
