# An example: scrapes three nodes on one machine. Name the API address of each node;
# one that other machines reach needs a token (run --http-token-file).
global:
  scrape_interval: 15s
rule_files:
  - alerts.yml
scrape_configs:
  - job_name: logmesh
    # authorization: {credentials_file: /etc/prometheus/logmesh.token}
    # scheme: https # with run --http-cert-file
    # tls_config: {ca_file: /etc/prometheus/logmesh.pem}
    static_configs:
      - targets: [127.0.0.1:6171, 127.0.0.1:6172, 127.0.0.1:6173]
