# These alerts use metrics that only Balsa has. etcd's alerts are in etcd.yaml. The tests in test/conformance/alerts
# inject the fault behind each alert.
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
          unless on (job, To) balsa_replica_lag_seconds
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member has high replication lag.
          description: >-
            Cluster {{ $labels.job }}: member {{ $labels.To }} has been {{ $value }} entries or more behind the leader
            for 15 minutes. "balsa members" shows its name.
      - alert: BalsaReplicaLags
        expr: |
          max by (job, To) (balsa_replica_lag_seconds) > 30
          or max by (job, instance) (balsa_apply_lag_seconds > 30 and balsa_is_replica == 1)
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A replica has high replication lag.
          description: >-
            Cluster {{ $labels.job }}: replica {{ or $labels.To $labels.instance }} is {{ $value | humanizeDuration }}
            behind. The quorum does not depend on it. "balsa doctor" has the cause, and what a takeover would lose.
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
      - alert: BalsaCallsRefused
        expr: |
          sum by (job, instance) (increase(balsa_memory_refused_total[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: A member refuses calls, because its memory or its queue of writes is full.
          description: >-
            Cluster {{ $labels.job }}: {{ $labels.instance }} has refused {{ $value | humanize }} calls, streams or
            watchers in five minutes. "balsa doctor" names the client that holds the most, and "balsa top" its keys.
      - alert: BalsaMemberCorrupt
        expr: |
          max by (job, instance) (balsa_corrupt unless balsa_is_replica == 1) == 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: A member has corruption that is not repaired.
          description: >-
            Cluster {{ $labels.job }}: {{ $labels.instance }} has been corrupt for 10 minutes. "balsa status" names the
            file, and the member's log says what the repair is waiting for.
      - alert: BalsaReplicaCorrupt
        expr: |
          max by (job, instance) (balsa_corrupt and balsa_is_replica == 1) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: A replica has corruption that is not repaired.
          description: >-
            Cluster {{ $labels.job }}: the replica {{ $labels.instance }} has been corrupt for 10 minutes. Its log says
            what the repair is waiting for.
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
      - alert: BalsaDiskSpaceLow
        expr: |
          balsa_disk_free_bytes < 2 * balsa_disk_needed_bytes
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member's disk is nearly full.
          description: >-
            Cluster {{ $labels.job }}: {{ $labels.instance }} has {{ $value | humanize1024 }}B free. Below
            balsa_disk_needed_bytes, writes stop if the quorum needs this member. Grow the disk, remove other files from
            it, or delete keys and compact.
      # A replica gets only the warning. A suspended member does not export its role, so the rule looks back.
      - alert: BalsaDiskFull
        expr: |
          balsa_disk_free_bytes < balsa_disk_needed_bytes unless last_over_time(balsa_is_replica[1d]) == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: A member has less free disk space than it needs.
          description: >-
            Cluster {{ $labels.job }}: {{ $labels.instance }} has {{ $value | humanize1024 }}B free, so it will
            suspend itself, or stop all writes if the quorum needs it. Free or grow the disk, and the member recovers by
            itself. Until it is suspended, you can also take a backup, delete keys and compact.
      - alert: BalsaInodesLow
        expr: |
          balsa_disk_free_inodes < clamp_max(balsa_disk_inodes / 10, 100000)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A member's disk is low on inodes.
          description: >-
            Cluster {{ $labels.job }}: {{ $labels.instance }} has {{ $value }} free inodes, and stops when none is left.
            Delete other programs' files from its disk, or grow the file system.
      - alert: BalsaInodesExhausted
        expr: |
          balsa_disk_free_inodes < 16 unless last_over_time(balsa_is_replica[1d]) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: A member's disk is out of inodes.
          description: >-
            Cluster {{ $labels.job }}: {{ $labels.instance }} has {{ $value }} free inodes, and suspends itself when it
            cannot create a file. Delete other programs' files from its disk. The member recovers by itself.
      - alert: BalsaAlarmRaised
        expr: |
          max by (job, server_id, alarm_type) (etcd_debugging_server_alarms) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: An alarm is raised, and the cluster rejects writes.
          description: >-
            Cluster {{ $labels.job }}: member {{ $labels.server_id }} has the {{ $labels.alarm_type }} alarm. NOSPACE:
            take a backup, then delete keys and compact, or add space. CORRUPT: replace that member. "balsa status"
            shows its name.
      - alert: BalsaBackupFailing
        expr: |
          max by (job, instance) (balsa_backup_failing) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The backup archive needs attention.
          description: >-
            Cluster {{ $labels.job }}: on {{ $labels.instance }}, writes to the archive or pruning fail, a restore would
            fail, or another cluster uses the archive. If it is a follower, backups would stop if it became the leader.
            "balsa doctor" has the error and the remedy.
      - alert: BalsaFullBackupOverdue
        expr: |
          time() - max by (job) (balsa_backup_last_full_timestamp_seconds > 0)
          > 2 * max by (job) (balsa_backup_interval_seconds)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: No full backup has completed for two intervals.
          description: >-
            Cluster {{ $labels.job }}: the last full backup is {{ $value | humanizeDuration }} old, so a restore has
            more log to replay. The leader's log has the error.
      - alert: BalsaBackupGap
        expr: |
          max by (job) (increase(balsa_backup_gaps_total[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: The backup archive has a new gap.
          description: >-
            Cluster {{ $labels.job }}: log entries were discarded before they were archived, so that period cannot be
            restored. Check with "balsa backup list URL" that a new range has started, and find out why the archive was
            slow or unavailable.
  # The leader has waited 22 seconds already. With a scrape every 30 seconds, a longer interval or a "for" clause would
  # delay the alert beyond a minute.
  - name: balsa-backup
    interval: 5s
    rules:
      # The second clause is for a leader that alone has no archive.
      - alert: BalsaBackupStale
        expr: |
          max by (job) (balsa_backup_overdue) > 0
          or max by (job) (etcd_server_is_leader == 1 unless balsa_backup_age_seconds)
            and on (job) balsa_backup_age_seconds
        labels:
          severity: critical
        annotations:
          summary: Recent writes are not backed up.
          description: >-
            Cluster {{ $labels.job }}: the leader has not archived the writes in time. "balsa doctor" has their age and
            any error. Check the archive's availability and free space, and the leader's credentials and --backup-url.
