apiVersion: 1
providers:
  - {name: Walrus, type: file, options: {path: /etc/grafana/provisioning/dashboards}}
