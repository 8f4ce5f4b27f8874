# Alert rules for Prometheus; docs/reference/metrics.md has the metrics. They belong to the job "coracle".
groups:
  - name: coracle
    rules:
      - alert: CoracleNodeDown
        expr: up{job="coracle"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} does not answer"
          description: "Restart the node. Its cluster keeps working while a majority of the voters runs."

      - alert: CoracleRestarts
        expr: changes(process_start_time_seconds{job="coracle"}[15m]) > 3
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} restarts repeatedly"
          description: "The node's log says why it exits. If the log says nothing, the system killed the node: look for \"oom\" in the system's log."

      - alert: CoracleNoLeader
        expr: coracle_has_leader == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} has no leader"
          description: "The node rejects writes, and answers only stale reads. GET /v1/cluster on this node shows which voters are missing."

      - alert: CoracleMemberGone
        expr: coracle_peer_up == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} is out of contact"
          description: "Restart the node, or remove it from the cluster: coracle remove {{ $labels.peer }}"

      - alert: CoracleVoterDoesNotCount
        expr: coracle_peer_counts == 0 and coracle_peer_up == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.peer }} does not count as a healthy voter"
          description: "Fewer nodes may fail than usual. coracle status shows what the node lacks: memory, free disk space, or log entries."

      - alert: CoracleNoneMayFail
        expr: coracle_voters_may_fail == 0 and on (job, instance) count by (job, instance) (coracle_peer_up) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "Writes stop if one more voter of {{ $labels.instance }}'s cluster fails"
          description: "Restart nothing. coracle status says which voters do not count, and coracle members which nodes have no vote."

      - alert: CoracleLinkBroken
        expr: coracle_peer_unreachable == 1 and on (job, cluster, id) coracle_peer_up == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} cannot connect to {{ $labels.peer }}"
          description: "Writes may stop when the leader fails. Let the firewalls admit TCP and UDP between all nodes."

      - alert: CoracleCopiedOrRestored
        expr: coracle_findings{code=~"copied_node|two_histories"}
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}"
          description: "A machine was cloned, or restored from an old image. coracle status says which, and what to do."

      # Every warning of coracle status that has no rule of its own.
      - alert: CoracleNeedsAttention
        expr: |
          coracle_findings{severity="warning",
            code!~"copied_node|two_histories|out_of_contact|link_broken|stands_still|catching_up|standby_behind|secret_differs|backup_old|disk_(full|nearly_full|hangs|damaged|repaired)|no_space_for_snapshot"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} reports {{ $labels.code }}"
          description: "coracle status has the details, and says what to do."

      - alert: CoracleStandbyBehind
        expr: max by (job, cluster, peer) (coracle_standby_lag_seconds) > 60
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "The standby {{ $labels.peer }} is more than a minute behind"
          description: "Writes do not depend on it, but it lacks the newest. coracle status says whether it is out of contact, or lacks memory or disk space."

      - alert: CoracleLeaderChanges
        expr: increase(coracle_leader_changes_seen_total[15m]) > 5
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} sees frequent changes of leader"
          description: "The nodes lose contact with each other, or are overloaded. The logs say why each leader stepped down."

      - alert: CoracleTwoClusters
        expr: sum by (job, cluster) (coracle_is_leader) > 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "The nodes form {{ $value }} clusters, each with documents of its own"
          description: "Run coracle members against each node to see which nodes belong together. Keep one cluster, and back up the other."

      - alert: CoracleOtherSecret
        expr: increase(coracle_datagrams_dropped_total{reason="seal"}[2m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} receives messages from a node that has another secret"
          description: "Compare the secret files of all hosts: sudo sha256sum /etc/coracle/secret"

      - alert: CoracleWritesFail
        expr: |
          sum by (job, instance) (
            increase(coracle_http_requests_total{method=~"POST|PUT|PATCH|DELETE", status=~"5.."}[2m])) > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} rejects writes"
          description: "coracle status and the error responses say why."

      - alert: CoracleRequestsRefused
        expr: sum by (job, instance, reason) (rate(coracle_requests_refused_total[5m])) > 0.1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} keeps rejecting requests: {{ $labels.reason }}"
          description: "A client's token is missing, has expired, or lacks a right. The dashboard shows the routes of these requests."

      - alert: CoracleTokenExpires
        expr: min by (job, cluster, name) (coracle_token_expires_in_seconds) < 14 * 86400
        labels:
          severity: warning
        annotations:
          summary: "The token {{ $labels.name }} expires in {{ $value | humanizeDuration }}"
          description: "Its clients will be rejected after that. Give them a new token: coracle token renew {{ $labels.name }} --expires-in 90d"

      - alert: CoracleCertificateExpires
        # Some certificates last only six days, and are renewed when a third of that is left.
        expr: coracle_certificate_expires_in_seconds < 7 * 86400 unless coracle_certificate_expires_in_seconds > coracle_certificate_lifetime_seconds / 4
        labels:
          severity: warning
        annotations:
          summary: "The certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}"
          description: "Clients will reject the node after that. Overwrite the file with a new certificate; the node loads it within a minute."

      # Both rules ignore a time in the future, which a node with a wrong clock may report.
      - alert: CoracleBackupOld
        expr: time() - max by (job, cluster) ((coracle_last_backup_timestamp_seconds > 0) < time() + 300) > 26 * 3600
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The last backup is {{ $value | humanizeDuration }} old"
          description: "The nightly backup fails or does not run. With the package's timer, see: journalctl -u coracle-backup"

      - alert: CoracleNoBackup
        expr: |
          max by (job, cluster) (coracle_documents and coracle_last_backup_timestamp_seconds) > 0
            unless max by (job, cluster) ((coracle_last_backup_timestamp_seconds > 0) < time() + 300)
        for: 26h
        labels:
          severity: warning
        annotations:
          summary: "The cluster has documents, but no backup"
          description: "Replication does not protect against mistakes. On one host, run: systemctl enable --now coracle-backup.timer"

      - alert: CoracleSlowWrites
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(coracle_commit_duration_seconds_bucket[5m]))) > 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "A majority takes {{ $value | humanizeDuration }} to store a write of {{ $labels.instance }}"
          description: "The other nodes' disks, or the network to them, are slow."

      - alert: CoracleStoreFillsUp
        expr: coracle_documents_bytes / coracle_documents_limit_bytes > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "The documents of {{ $labels.instance }} take {{ $value | humanizePercentage }} of their size limit"
          description: "At 100 %, writes that add data are rejected. Delete documents, or raise --max-data-bytes, for which the nodes need memory."

      - alert: CoracleDiskFull
        expr: coracle_disk_full == 1
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} is full"
          description: "Free some space on that disk. Writes then resume by themselves."

      - alert: CoracleDiskFillsUp
        expr: coracle_disk_free_bytes / coracle_disk_size_bytes < 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
          description: "Free some space: a node whose disk is full rejects writes."

      - alert: CoracleNoSpaceForSnapshot
        expr: coracle_findings{code="no_space_for_snapshot"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "No snapshot fits on the disk of {{ $labels.instance }}"
          description: "The log grows until the disk is full. coracle status says how much space to add, or how much to delete."

      - alert: CoracleDiskHangs
        expr: coracle_disk_hangs == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "The disk of {{ $labels.instance }} hangs"
          description: "Look at the system's log there; the disk may be about to fail."

      - alert: CoracleDiskDamaged
        expr: coracle_disk_damaged_files > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} cannot repair its damaged files"
          description: "Do not restart the node. It needs a leader, and disk space for a snapshot."

      - alert: CoracleDiskRepaired
        expr: coracle_findings{code="disk_repaired"} > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has repaired damaged files"
          description: "Look at the system's log there, and replace the disk if this recurs."

      - alert: CoracleSlowFsync
        expr: |
          histogram_quantile(0.99, sum by (job, instance, le) (
            rate(coracle_disk_wal_fsync_duration_seconds_bucket[5m]))) > 0.5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "The disk of {{ $labels.instance }} takes {{ $value | humanizeDuration }} for a write"
          description: "Every write waits for the disks of a majority. See what else uses this one."

      - alert: CoracleMemoryShort
        expr: coracle_memory_free_bytes / coracle_memory_limit_bytes < 0.25
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its memory left"
          description: "Below 19 %, a leader rejects writes that add data. Delete documents, or give the nodes more memory."

      - alert: CoracleLag
        expr: |
          (coracle_peer_lag_entries unless coracle_peer_up == 0 or coracle_lag_entries) > on (job, instance) group_left ()
            (coracle_proposals_committed_total - coracle_proposals_committed_total offset 1m)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ or $labels.peer $labels.instance }} lacks what was written a minute ago"
          description: "The node is {{ $value }} log entries behind. Its disk, its processor or the network to it is too slow, or it lacks disk space or memory."

      - alert: CoracleBusy
        expr: rate(coracle_loop_turn_duration_seconds_sum[5m]) > 0.7
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} is busy for {{ $value | humanizePercentage }} of the time"
          description: "Requests wait. The dashboard shows which routes take long: lists may need an index."

      - alert: CoracleConnections
        expr: coracle_connections / coracle_connections_limit > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanizePercentage }} of its connection limit in use"
          description: "New clients replace idle ones, or are rejected. Raise --max-connections, add memory if it is low, or find out why clients keep so many connections."
