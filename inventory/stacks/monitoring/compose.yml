# Prometheus, with alerts for what skep knows. Write a password to `page.password` in this folder, and keep that file out
# of git. In the inventory:
#
#   stacks:
#     monitoring: {files: [stacks/monitoring/compose.yml]}
#   serve:
#     on: n1
#     page: {password: {file: stacks/monitoring/page.password}}

services:
  prometheus:
    image: prom/prometheus:v3.5.0
    command: [--config.file=/etc/prometheus/prometheus.yml, --storage.tsdb.path=/prometheus]
    configs:
      - {source: settings, target: /etc/prometheus/prometheus.yml}
      - {source: alerts, target: /etc/prometheus/alerts.yml}
    secrets: [page]
    volumes: ["data:/prometheus"]
    # Prometheus has no login, so the whole house can read this port.
    ports: [{published: 9090, target: 9090, mode: host}]
    deploy:
      placement: {constraints: [node.labels.skep.volume.monitoring_data == here]}

configs:
  settings: {file: ./prometheus.yml}
  alerts: {file: ./alerts.yml}
secrets:
  page: {file: ./page.password}
volumes:
  data:
