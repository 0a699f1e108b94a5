# Made by .ci/packages --write, from packages/monitoring/alerts.yml.
# Alert rules for Prometheus. Each cluster is a job whose name begins with "walrus".
groups:
  - name: walrus
    rules:
      # One node that is cut off does not speak for the cluster.
      - alert: WalrusFailed
        expr: min by (job) (walrus_health{verdict="failed"}) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "Some clients cannot write or read"
          next: "walrusctl cluster health"
      # Causes only, and late enough for a restart.
      - alert: WalrusFinding
        expr: max by (job, code, subject) (walrus_health_finding{severity!="note", caused_by=""})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }}: {{ $labels.code }}"
          next: "walrusctl cluster health"
      - alert: WalrusTrouble
        expr: max by (job, code, subject) (walrus_health_trouble{severity!="note", code!="disk_filling"})
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.subject }}: {{ $labels.code }}"
          next: "walrusctl why"
      - alert: WalrusNodeDown
        expr: up{job=~"walrus.*"} == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond"
          next: "check that walrusd runs there"
      - alert: WalrusNoVerdict
        expr: max by (job) (up{job=~"walrus.*"}) unless on (job) walrus_health
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No node reports a verdict: all are down, or wait for each other"
          next: "start the nodes, and read their logs"
      - alert: WalrusNodeNotReady
        expr: max by (job, instance) (walrus_state{state="ready"}) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} serves no clients"
          next: "walrusctl why node NODE"
      - alert: WalrusDiskFullSoon
        expr: predict_linear(walrus_disk_free_bytes[30m], 4 * 3600) < walrus_disk_reserve_bytes
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is full within four hours"
          next: "give it more space, or shorten a retention"
      - alert: WalrusGroupLosesRecords
        expr: min by (job, group) (walrus_group_retention_risk_seconds) < 3600
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Retention deletes records that {{ $labels.group }} has not read"
          next: "walrusctl why group NAME"
      - alert: WalrusTransactionOpen
        expr: walrus_last_stable_offset_age_seconds > 600
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A transaction holds consumers back at {{ $labels.instance }}"
          next: "walrusctl txn list"
