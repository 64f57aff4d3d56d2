# An example configuration for Prometheus. List every node of every site. The rules need the job name `fleet`.
global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files:
  - alert_rules.yml

scrape_configs:
  - job_name: fleet
    static_configs:
      - targets: [node-1:8000, node-2:8000, node-3:8000]
