# These alerts use metrics that only Balsa has. etcd's alerts are in etcd.yaml. The tests in conformance/alerts inject
# the fault behind each alert.
groups:
  - name: balsa
    rules:
      - alert: BalsaWritesWait
        expr: |
          histogram_quantile(0.99, sum by (job, instance, step, le) (rate(balsa_write_wait_seconds_bucket[5m]))) > 0.15
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A stage of the write path has high latency.
          description: >-
            Cluster {{ $labels.job }}: on {{ $labels.instance }} the p99 latency of the step "{{ $labels.step }}" is
            {{ $value | humanizeDuration }}. gather: a busy disk, or no leader. disk: the leader's own disk. majority:
            the followers; see the dashboard's replication lag. apply: the CPU.
      - alert: BalsaMemberLags
        expr: |
          min_over_time((max by (job, To) (balsa_peer_entries_behind))[10m:1m]) > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member has high replication lag.
          description: >-
            Cluster {{ $labels.job }}: member {{ $labels.To }} has been {{ $value }} entries or more behind the leader
            for 15 minutes. "balsa members" shows its name.
      - alert: BalsaMemberUnreachable
        expr: |
          max by (job, Remote) (etcd_network_active_peers) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member is unreachable from all its peers.
          description: >-
            Cluster {{ $labels.job }}: no other member has a connection to member {{ $labels.Remote }}. Its process may
            still be running: check the network between them. "balsa members" shows its name.
      - alert: BalsaCertificateEndsSoon
        expr: |
          max by (job, instance, side) (balsa_certificate_ends_soon) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A certificate expires soon.
          description: >-
            Cluster {{ $labels.job }}: the certificate of {{ $labels.instance }} for its {{ $labels.side }}s expires
            soon. Replace its files; the server reloads them without a restart. "balsa certs FILE" shows the expiry.
      - alert: BalsaClientsNotLetIn
        expr: |
          sum by (job, instance) (increase(balsa_client_strangers_total[5m])) > 10
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Client connections are being rejected.
          description: >-
            Cluster {{ $labels.job }}: {{ $labels.instance }} has rejected {{ $value | humanize }} connections in
            five minutes, for lack of TLS or of a valid certificate. Its log has the addresses and the reasons.
      - alert: BalsaMemberCorrupt
        expr: |
          max by (job, instance) (balsa_corrupt) == 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: A member has corruption that is not repaired.
          description: >-
            Cluster {{ $labels.job }}: {{ $labels.instance }} has been corrupt for 10 minutes. "balsa status" names the
            file, and the member's log says what the repair is waiting for.
      - alert: BalsaCorruptionRepaired
        expr: |
          time() - max by (job, instance) (balsa_corruption_evidence_timestamp_seconds > 0) < 3600
          or max by (job, instance) (increase(balsa_corruptions_total[1h]) > 0 unless balsa_corrupt == 1)
        labels:
          severity: warning
        annotations:
          summary: A member has repaired a corrupt file.
          description: >-
            Cluster {{ $labels.job }}: {{ $labels.instance }} has repaired corruption within the last hour. Its log
            names the file. Test that host's disk and memory.
      - alert: BalsaScrubOverdue
        expr: |
          time() - max by (job, instance) (balsa_store_scrub_timestamp_seconds > 0) > 3 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A member's store has not been verified for three days.
          description: >-
            Cluster {{ $labels.job }}: {{ $labels.instance }} has completed no scrub for three days. Check its log and
            its --scrub-interval.
