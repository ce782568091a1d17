# Prometheus scrapes three members, and evaluates the alerts beside this file: prometheus --config.file=prometheus.yaml
# The job's name must contain "etcd": etcd's alerts and dashboards look for that.
global:
  scrape_interval: 30s
  evaluation_interval: 30s
rule_files: [etcd.yaml, balsa.yaml]
scrape_configs:
  - job_name: balsa-etcd
    static_configs:
      - targets: ["10.0.0.1:2379", "10.0.0.2:2379", "10.0.0.3:2379"]
  # Replicas need a job without "etcd" in its name, or etcd's alerts count them toward the quorum.
  - job_name: balsa-replicas
    static_configs:
      - targets: []
