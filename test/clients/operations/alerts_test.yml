# promtool test rules: what each alert of packaging/monitoring/alerts.yml is for, and that a healthy node causes none.
rule_files:
  - ../../../packaging/monitoring/alerts.yml

evaluation_interval: 1m

tests:
  - name: a healthy cluster
    interval: 1m
    input_series:
      - {series: 'up{job="coracle", instance="a"}', values: '1x30'}
      - {series: 'coracle_has_leader{job="coracle", instance="a"}', values: '1 1 0 1x27'}
      - {series: 'coracle_peer_up{job="coracle", instance="a", peer="b"}', values: '1 0 0 1x27'}
      - {series: 'coracle_peer_counts{job="coracle", instance="a", peer="b"}', values: '1 0 0 1x10 0 0 1x15'}
      - {series: 'coracle_leader_changes_seen_total{job="coracle", instance="a"}', values: '1x2 2x28'}
      - {series: 'coracle_disk_full{job="coracle", instance="a"}', values: '0x30'}
      - {series: 'coracle_disk_free_bytes{job="coracle", instance="a"}', values: '50x30'}
      - {series: 'coracle_disk_size_bytes{job="coracle", instance="a"}', values: '100x30'}
      - {series: 'coracle_memory_free_bytes{job="coracle", instance="a"}', values: '50x30'}
      - {series: 'coracle_memory_limit_bytes{job="coracle", instance="a"}', values: '100x30'}
      - {series: 'coracle_disk_wal_fsync_duration_seconds_bucket{job="coracle", instance="a", le="0.064"}', values: '0+100x30'}
      - {series: 'coracle_disk_wal_fsync_duration_seconds_bucket{job="coracle", instance="a", le="+Inf"}', values: '0+100x30'}
      - {series: 'coracle_peer_lag_entries{job="coracle", instance="a", peer="b"}', values: '0 20000 3x28'}
      - {series: 'coracle_proposals_committed_total{job="coracle", instance="a"}', values: '0+1000x30'}
      - {series: 'coracle_voters_may_fail{job="coracle", instance="a"}', values: '1 0 0 1x27'}
      - {series: 'coracle_http_requests_total{job="coracle", instance="a", method="PUT", status="503"}', values: '0 20 40x28'}
      - {series: 'coracle_datagrams_dropped_total{job="coracle", instance="a", reason="seal"}', values: '0 20 40x28'}
      - {series: 'coracle_requests_refused_total{job="coracle", instance="a", reason="token_needed"}', values: '0+5x10 600x20'}
      - {series: 'coracle_token_expires_in_seconds{job="coracle", instance="a", name="shop"}', values: '1300000-60x30'}
      - {series: 'coracle_is_leader{job="coracle", instance="a"}', values: '1 1 0x28'}
      - {series: 'coracle_is_leader{job="coracle", instance="b"}', values: '0 1 1x28'}
      - {series: 'process_start_time_seconds{job="coracle", instance="a"}', values: '1 1 2 3x27'}
    alert_rule_test:
      - {eval_time: 7m, alertname: CoracleNoneMayFail}
      - {eval_time: 7m, alertname: CoracleWritesFail}
      - {eval_time: 7m, alertname: CoracleOtherSecret}
      - {eval_time: 25m, alertname: CoracleRequestsRefused}
      - {eval_time: 25m, alertname: CoracleTokenExpires}
      - {eval_time: 25m, alertname: CoracleCertificateExpires}
      - {eval_time: 7m, alertname: CoracleTwoClusters}
      - {eval_time: 7m, alertname: CoracleRestarts}
      - {eval_time: 20m, alertname: CoracleNodeDown}
      - {eval_time: 3m, alertname: CoracleNoLeader}
      - {eval_time: 20m, alertname: CoracleMemberGone}
      - {eval_time: 14m, alertname: CoracleVoterDoesNotCount}
      - {eval_time: 20m, alertname: CoracleLeaderChanges}
      - {eval_time: 20m, alertname: CoracleDiskFull}
      - {eval_time: 20m, alertname: CoracleDiskFillsUp}
      - {eval_time: 20m, alertname: CoracleSlowFsync}
      - {eval_time: 20m, alertname: CoracleMemoryShort}
      - {eval_time: 20m, alertname: CoracleLag}

  - name: a disk is damaged, and repaired after ten minutes
    interval: 1m
    input_series:
      - {series: 'coracle_disk_damaged_files{job="coracle", instance="a"}', values: '1x9 0x30'}
      - {series: 'coracle_findings{job="coracle", instance="a", code="disk_repaired", severity="warning"}', values: '_x10 1x30'}
    alert_rule_test:
      - {eval_time: 2m, alertname: CoracleDiskDamaged}
      - {eval_time: 30m, alertname: CoracleNeedsAttention}
      - eval_time: 7m
        alertname: CoracleDiskDamaged
        exp_alerts:
          - exp_labels: {job: coracle, instance: a, severity: critical}
            exp_annotations:
              summary: "a cannot repair its damaged files"
              description: "Do not restart the node. It needs a leader, and disk space for a snapshot."
      - eval_time: 12m
        alertname: CoracleDiskRepaired
        exp_alerts:
          - exp_labels: {job: coracle, instance: a, code: disk_repaired, severity: warning}
            exp_annotations:
              summary: "a has repaired damaged files"
              description: "Look at the system's log there, and replace the disk if this recurs."

  - name: two of three nodes are lost
    interval: 1m
    input_series:
      - {series: 'up{job="coracle", instance="b"}', values: '0x10'}
      - {series: 'coracle_has_leader{job="coracle", instance="a"}', values: '0x10'}
    alert_rule_test:
      - eval_time: 5m
        alertname: CoracleNodeDown
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, instance: b}
            exp_annotations:
              summary: b does not answer
              description: Restart the node. Its cluster keeps working while a majority of the voters runs.
      - eval_time: 5m
        alertname: CoracleNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: coracle, instance: a}
            exp_annotations:
              summary: a has no leader
              description: The node rejects writes, and answers only stale reads. GET /v1/cluster on this node shows which voters are missing.

  - name: a member is gone, and another is far behind
    interval: 1m
    input_series:
      - {series: 'coracle_peer_up{job="coracle", instance="a", peer="b", id="1"}', values: '0x10'}
      - {series: 'coracle_peer_counts{job="coracle", instance="a", peer="b", id="1"}', values: '0x10'}
      - {series: 'coracle_peer_up{job="coracle", instance="a", peer="c", id="2"}', values: '1x10'}
      - {series: 'coracle_peer_counts{job="coracle", instance="a", peer="c", id="2"}', values: '0x10'}
      - {series: 'coracle_peer_lag_entries{job="coracle", instance="a", peer="b", id="1"}', values: '1000+1000x10'}
      - {series: 'coracle_peer_lag_entries{job="coracle", instance="a", peer="c", id="2"}', values: '1001x10'}
      - {series: 'coracle_proposals_committed_total{job="coracle", instance="a"}', values: '0+1000x10'}
    alert_rule_test:
      - eval_time: 4m
        alertname: CoracleMemberGone
      - eval_time: 6m
        alertname: CoracleMemberGone
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, instance: a, peer: b, id: "1"}
            exp_annotations:
              summary: b is out of contact
              description: "Restart the node, or remove it from the cluster: coracle remove b"
      - eval_time: 4m
        alertname: CoracleVoterDoesNotCount
      - eval_time: 6m
        alertname: CoracleVoterDoesNotCount
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, instance: a, peer: c, id: "2"}
            exp_annotations:
              summary: c does not count as a healthy voter
              description: "Fewer nodes may fail than usual. coracle status shows what the node lacks: memory, free disk space, or log entries."
      - eval_time: 6m
        alertname: CoracleLag
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, instance: a, peer: c, id: "2"}
            exp_annotations:
              summary: c lacks what was written a minute ago
              description: The node is 1001 log entries behind. Its disk, its processor or the network to it is too slow, or it lacks disk space or memory.

  - name: clients have no token, or soon none
    interval: 1m
    input_series:
      - {series: 'coracle_requests_refused_total{job="coracle", instance="a", reason="token_needed"}', values: '0+10x30'}
      - {series: 'coracle_requests_refused_total{job="coracle", instance="a", reason="not_allowed"}', values: '0x30'}
      - {series: 'coracle_token_expires_in_seconds{job="coracle", instance="a", name="shop"}', values: '864600-60x30'}
      - {series: 'coracle_token_expires_in_seconds{job="coracle", instance="b", name="shop"}', values: '864601-60x30'}
      - {series: 'coracle_certificate_expires_in_seconds{job="coracle", instance="a"}', values: '605340-60x30'}
      - {series: 'coracle_certificate_expires_in_seconds{job="coracle", instance="b"}', values: '6048000-60x30'}
      - {series: 'coracle_certificate_expires_in_seconds{job="coracle", instance="c"}', values: '172800-60x30'}
      - {series: 'coracle_certificate_lifetime_seconds{job="coracle", instance="c"}', values: '518400x30'}
      - {series: 'coracle_certificate_expires_in_seconds{job="coracle", instance="d"}', values: '87000-60x30'}
      - {series: 'coracle_certificate_lifetime_seconds{job="coracle", instance="d"}', values: '518400x30'}
    alert_rule_test:
      - eval_time: 10m
        alertname: CoracleCertificateExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, instance: a}
            exp_annotations:
              summary: The certificate of a expires in 6d 23h 59m 0s
              description: Clients will reject the node after that. Overwrite the file with a new certificate; the node loads it within a minute.
          - exp_labels: {severity: warning, job: coracle, instance: d}
            exp_annotations:
              summary: The certificate of d expires in 1d 0h 0m 0s
              description: Clients will reject the node after that. Overwrite the file with a new certificate; the node loads it within a minute.
      - eval_time: 25m
        alertname: CoracleRequestsRefused
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, instance: a, reason: token_needed}
            exp_annotations:
              summary: "a keeps rejecting requests: token_needed"
              description: A client's token is missing, has expired, or lacks a right. The dashboard shows the routes of these requests.
      - eval_time: 10m
        alertname: CoracleTokenExpires
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, name: shop}
            exp_annotations:
              summary: The token shop expires in 10d 0h 0m 0s
              description: "Its clients will be rejected after that. Give them a new token: coracle token renew shop --expires-in 90d"

  - name: backups are nightly, have stopped, or were never made
    interval: 5m
    input_series:
      - {series: 'coracle_last_backup_timestamp_seconds{job="coracle", cluster="nightly", instance="a"}', values: '0x10 3000x288 89400x100'}
      - {series: 'coracle_last_backup_timestamp_seconds{job="coracle", cluster="nightly", instance="new"}', values: '0x400'}
      - {series: 'coracle_last_backup_timestamp_seconds{job="coracle", cluster="stopped", instance="a"}', values: '0x12 3600x388'}
      - {series: 'coracle_last_backup_timestamp_seconds{job="coracle", cluster="stopped", instance="wrong clock"}', values: '9000000x400'}
      - {series: 'coracle_last_backup_timestamp_seconds{job="coracle", cluster="never", instance="a"}', values: '0x400'}
      - {series: 'coracle_last_backup_timestamp_seconds{job="coracle", cluster="empty", instance="a"}', values: '0x400'}
      - {series: 'coracle_documents{job="coracle", cluster="nightly", instance="a"}', values: '5x400'}
      - {series: 'coracle_documents{job="coracle", cluster="stopped", instance="a"}', values: '5x400'}
      - {series: 'coracle_documents{job="coracle", cluster="never", instance="a"}', values: '5x400'}
      - {series: 'coracle_documents{job="coracle", cluster="empty", instance="a"}', values: '0x400'}
      - {series: 'coracle_documents{job="coracle", cluster="of 0.1.0", instance="a"}', values: '5x400'}
    alert_rule_test:
      - {eval_time: 25h, alertname: CoracleNoBackup}
      - {eval_time: 27h, alertname: CoracleBackupOld}
      - eval_time: 28h
        alertname: CoracleBackupOld
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, cluster: stopped}
            exp_annotations:
              summary: The last backup is 1d 3h 0m 0s old
              description: "The nightly backup fails or does not run. With the package's timer, see: journalctl -u coracle-backup"
      - eval_time: 28h
        alertname: CoracleNoBackup
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, cluster: never}
            exp_annotations:
              summary: The cluster has documents, but no backup
              description: "Replication does not protect against mistakes. On one host, run: systemctl enable --now coracle-backup.timer"

  - name: documents have no more room
    interval: 1m
    input_series:
      - {series: 'coracle_documents_bytes{job="coracle", instance="a"}', values: '96x10'}
      - {series: 'coracle_documents_limit_bytes{job="coracle", instance="a"}', values: '100x10'}
      - {series: 'coracle_http_requests_total{job="coracle", instance="a", method="PUT", status="507"}', values: '0+1x10'}
      - {series: 'coracle_http_requests_total{job="coracle", instance="a", method="GET", status="200"}', values: '0+9x10'}
    alert_rule_test:
      - eval_time: 9m
        alertname: CoracleStoreFillsUp
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, instance: a}
            exp_annotations:
              summary: The documents of a take 96% of their size limit
              description: At 100 %, writes that add data are rejected. Delete documents, or raise --max-data-bytes, for which the nodes need memory.
      - eval_time: 9m
        alertname: CoracleWritesFail
        exp_alerts:
          - exp_labels: {severity: critical, job: coracle, instance: a}
            exp_annotations:
              summary: a rejects writes
              description: coracle status and the error responses say why.

  - name: a disk is slow, then full, and memory is short
    interval: 1m
    input_series:
      - {series: 'coracle_disk_wal_fsync_duration_seconds_bucket{job="coracle", instance="a", le="0.512"}', values: '0+10x30'}
      - {series: 'coracle_disk_wal_fsync_duration_seconds_bucket{job="coracle", instance="a", le="1.024"}', values: '0+100x30'}
      - {series: 'coracle_disk_wal_fsync_duration_seconds_bucket{job="coracle", instance="a", le="+Inf"}', values: '0+100x30'}
      - {series: 'coracle_disk_full{job="coracle", instance="a"}', values: '0x20 1x10'}
      - {series: 'coracle_memory_free_bytes{job="coracle", instance="a"}', values: '20x30'}
      - {series: 'coracle_memory_limit_bytes{job="coracle", instance="a"}', values: '100x30'}
    alert_rule_test:
      - eval_time: 20m
        alertname: CoracleSlowFsync
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, instance: a}
            exp_annotations:
              summary: The disk of a takes 1.018s for a write
              description: Every write waits for the disks of a majority. See what else uses this one.
      - eval_time: 19m
        alertname: CoracleDiskFull
      - eval_time: 25m
        alertname: CoracleDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, job: coracle, instance: a}
            exp_annotations:
              summary: The disk of a is full
              description: Free some space on that disk. Writes then resume by themselves.
      - eval_time: 10m
        alertname: CoracleMemoryShort
        exp_alerts:
          - exp_labels: {severity: warning, job: coracle, instance: a}
            exp_annotations:
              summary: a has 20% of its memory left
              description: Below 19 %, a leader rejects writes that add data. Delete documents, or give the nodes more memory.
