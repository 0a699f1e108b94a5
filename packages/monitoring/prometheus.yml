# For `docker compose --profile monitoring up`.
global:
  scrape_interval: 10s
  evaluation_interval: 10s
rule_files: [alerts.yml]
scrape_configs:
  - job_name: walrus
    static_configs:
      - targets: ["node1:7071", "node2:7072", "node3:7073"]
