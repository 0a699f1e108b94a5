# For `promtool test rules`: each alert is silent at first, and fires after its cause.
rule_files: [alerts.yml]
evaluation_interval: 30s
tests:
  - interval: 1m
    input_series:
      - series: 'walrus_health{job="walrus",instance="a",verdict="failed"}'
        values: '1x40'
      - series: 'walrus_health{job="walrus",instance="b",verdict="failed"}'
        values: '0x10 1x29'
    alert_rule_test:
      - {eval_time: 10m, alertname: WalrusFailed, exp_alerts: []}
      - eval_time: 35m
        alertname: WalrusFailed
        exp_alerts:
          - exp_labels: {job: walrus, severity: critical}
            exp_annotations:
              summary: "Some clients cannot write or read"
              next: "walrusctl cluster health"
              runbook: docs/runbooks.md#walrusfailed
  - interval: 1m
    input_series:
      - series: 'walrus_health_finding{job="walrus",code="node_fenced",subject="n3",severity="warning"}'
        values: '_x10 1x29'
      - series: 'walrus_health_finding{job="walrus",code="quorum_at_edge",severity="warning",caused_by="node_fenced"}'
        values: '1x40'
      - series: 'walrus_health_finding{job="walrus",code="one_node",severity="note"}'
        values: '1x40'
    alert_rule_test:
      - {eval_time: 10m, alertname: WalrusFinding, exp_alerts: []}
      - eval_time: 35m
        alertname: WalrusFinding
        exp_alerts:
          - exp_labels: {job: walrus, severity: warning, code: node_fenced, subject: n3}
            exp_annotations:
              summary: "n3: node_fenced"
              next: "walrusctl cluster health"
              runbook: docs/runbooks.md#walrusfinding
  - interval: 1m
    input_series:
      - series: 'walrus_health_trouble{job="walrus",code="group_stuck",subject="g",severity="warning"}'
        values: '_x10 1x29'
    alert_rule_test:
      - {eval_time: 10m, alertname: WalrusTrouble, exp_alerts: []}
      - eval_time: 35m
        alertname: WalrusTrouble
        exp_alerts:
          - exp_labels: {job: walrus, severity: warning, code: group_stuck, subject: g}
            exp_annotations:
              summary: "g: group_stuck"
              next: "walrusctl why"
              runbook: docs/runbooks.md#walrustrouble
  - interval: 1m
    input_series:
      - series: 'up{job="walrus",instance="a"}'
        values: '1x10 0x29'
    alert_rule_test:
      - {eval_time: 10m, alertname: WalrusNodeDown, exp_alerts: []}
      - eval_time: 35m
        alertname: WalrusNodeDown
        exp_alerts:
          - exp_labels: {job: walrus, severity: warning, instance: a}
            exp_annotations:
              summary: "a does not respond"
              next: "check that walrusd runs there"
              runbook: docs/runbooks.md#walrusnodedown
  - interval: 1m
    input_series:
      - series: 'up{job="walrus",instance="a"}'
        values: '1x40'
      - series: 'walrus_health{job="walrus",verdict="ok"}'
        values: '1x10 stale'
    alert_rule_test:
      - {eval_time: 10m, alertname: WalrusNoVerdict, exp_alerts: []}
      - eval_time: 35m
        alertname: WalrusNoVerdict
        exp_alerts:
          - exp_labels: {job: walrus, severity: critical}
            exp_annotations:
              summary: "No node reports a verdict: all nodes are down, or wait for each other"
              next: "start the nodes, and read their logs"
              runbook: docs/runbooks.md#walrusnoverdict
  - interval: 1m
    input_series:
      - series: 'walrus_state{job="walrus",instance="a",state="ready"}'
        values: '1x10 0x29'
    alert_rule_test:
      - {eval_time: 10m, alertname: WalrusNodeNotReady, exp_alerts: []}
      - eval_time: 35m
        alertname: WalrusNodeNotReady
        exp_alerts:
          - exp_labels: {job: walrus, severity: warning, instance: a}
            exp_annotations:
              summary: "a serves no clients"
              next: "walrusctl why node NODE"
              runbook: docs/runbooks.md#walrusnodenotready
  - interval: 1m
    input_series:
      - series: 'walrus_disk_free_bytes{job="walrus",instance="a"}'
        values: '1000x10 1000-20x29'
      - series: 'walrus_disk_reserve_bytes{job="walrus",instance="a"}'
        values: '100x40'
    alert_rule_test:
      - {eval_time: 10m, alertname: WalrusDiskFullSoon, exp_alerts: []}
      - eval_time: 35m
        alertname: WalrusDiskFullSoon
        exp_alerts:
          - exp_labels: {job: walrus, severity: warning, instance: a}
            exp_annotations:
              summary: "The disk of a will be full within four hours"
              next: "give the disk more space"
              runbook: docs/runbooks.md#walrusdiskfullsoon
  - interval: 1m
    input_series:
      - series: 'walrus_group_retention_risk_seconds{job="walrus",group="g"}'
        values: '9000x10 60x29'
    alert_rule_test:
      - {eval_time: 10m, alertname: WalrusGroupLosesRecords, exp_alerts: []}
      - eval_time: 35m
        alertname: WalrusGroupLosesRecords
        exp_alerts:
          - exp_labels: {job: walrus, severity: critical, group: g}
            exp_annotations:
              summary: "Within an hour, retention deletes records that g has not read"
              next: "walrusctl why group NAME"
              runbook: docs/runbooks.md#walrusgrouplosesrecords
  - interval: 1m
    input_series:
      - series: 'walrus_last_stable_offset_age_seconds{job="walrus",instance="a"}'
        values: '5x10 0+60x29'
    alert_rule_test:
      - {eval_time: 10m, alertname: WalrusTransactionOpen, exp_alerts: []}
      - eval_time: 35m
        alertname: WalrusTransactionOpen
        exp_alerts:
          - exp_labels: {job: walrus, severity: warning, instance: a}
            exp_annotations:
              summary: "A transaction holds consumers back at a"
              next: "walrusctl txn list"
              runbook: docs/runbooks.md#walrustransactionopen
  - interval: 1m
    input_series:
      - series: 'walrus_health_finding{job="walrus",code="overloaded",subject="n2",severity="warning"}'
        values: '_x10 1x29'
      - series: 'walrus_health_finding{job="walrus",code="overloaded",subject="n3",severity="note"}'
        values: '1x40'
    alert_rule_test:
      - {eval_time: 10m, alertname: WalrusOverloaded, exp_alerts: []}
      - {eval_time: 35m, alertname: WalrusFinding, exp_alerts: []}
      - eval_time: 35m
        alertname: WalrusOverloaded
        exp_alerts:
          - exp_labels: {job: walrus, severity: warning, subject: n2}
            exp_annotations:
              summary: "n2 is short of CPU time or memory"
              next: "walrusctl cluster health"
              runbook: docs/runbooks.md#walrusoverloaded
