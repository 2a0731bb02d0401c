global: {scrape_interval: 30s, evaluation_interval: 30s}
rule_files: [alerts.yml]

scrape_configs:
  - job_name: skep
    authorization: {credentials_file: /run/secrets/page}
    static_configs:
      # The address of each node under `serve.on`.
      - targets: ["192.168.2.1:9328"]
