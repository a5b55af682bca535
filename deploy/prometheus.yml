# Scrapes the servers of kubernetes.yaml from the same namespace. For other hosts, change the targets
# to names in the server certificates. Create the client certificate with:
#   coxswain tls client certs prometheus
# Remove scheme and tls_config if the admin port is on loopback or the servers do not use TLS.
scrape_configs:
  - job_name: coxswain
    scheme: https
    tls_config:
      ca_file: certs/ca.pem
      cert_file: certs/client-prometheus.pem
      key_file: certs/client-prometheus.key
    static_configs:
      - targets: ["coxswain-1.coxswain:7183", "coxswain-2.coxswain:7183", "coxswain-3.coxswain:7183"]

  # This job logs in as the user prometheus; docs/metrics.md shows how to add it.
  # Remove the job if you use no queues, or if the cluster is a standby.
  - job_name: coxswain-queues
    metrics_path: /v1/queues
    params: {format: [prometheus]}
    scheme: https
    tls_config:
      ca_file: certs/ca.pem
      cert_file: certs/client-prometheus.pem
      key_file: certs/client-prometheus.key
    static_configs:
      - targets: ["coxswain-1.coxswain:7184", "coxswain-2.coxswain:7184", "coxswain-3.coxswain:7184"]

rule_files: [alerts.yml]
