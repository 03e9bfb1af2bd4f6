# Alert rules for logmesh. The metrics are described in docs/metrics.md. The first
# rule passes on what a node itself raises, under the node's own ids. All rules are for
# logmesh alone, whatever else this Prometheus scrapes.
groups:
  - name: logmesh
    rules:
      - alert: LogmeshAlert
        expr: logmesh_group_alerts > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} raises {{ $labels.alert }} in group {{ $labels.group }}"
          runbook: "docs/alerts.md#{{ $labels.alert }}"
      - alert: LogmeshNoQuorum
        expr: logmesh_consensus_quorum == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "group {{ $labels.group }} has no quorum, as {{ $labels.instance }} sees it"
          runbook: docs/alerts.md#no-quorum
      - alert: LogmeshAllDown
        expr: >-
          (group by (job, group) (max_over_time(logmesh_consensus_quorum[1d])) unless group by (job, group) (logmesh_consensus_quorum))
          or on () absent(logmesh_node_info)
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "no node {{ with $labels.group }}of group {{ . }} {{ end }}answers Prometheus"
          runbook: docs/alerts.md#no-quorum
      - alert: LogmeshDiskFull
        expr: logmesh_ledger_full > 0
        labels: {severity: critical}
        annotations:
          summary: "the disk of {{ $labels.instance }} is full"
          runbook: docs/alerts.md#disk-full
      - alert: LogmeshBlocksMissing
        expr: logmesh_ledger_missing_blocks > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} lacks blocks that were damaged"
          runbook: docs/alerts.md#blocks-missing
      - alert: LogmeshDiskDamaged
        expr: logmesh_ledger_damage_found_total > logmesh_ledger_damage_repaired_total or logmesh_ledger_damage_found_total > 2
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has damaged files"
          runbook: docs/alerts.md#disk-damaged
      - alert: LogmeshMemberDown
        # Members that may only read do not count. The second part is for older nodes, which lack the names.
        expr: >-
          ((logmesh_group_member_connected == 0) * on (job, group, instance, peer) group_left (name) logmesh_group_member_info{right!="read"}
          or (logmesh_group_member_connected == 0 unless on (job, group, instance, peer) logmesh_group_member_info))
          and on (job, group, instance) logmesh_consensus_leads == 1
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.peer }}{{ with $labels.name }} ({{ . }}){{ end }} of group {{ $labels.group }} is not connected with the leader"
          runbook: docs/alerts.md#member-down
      - alert: LogmeshDiskLow
        expr: logmesh_ledger_free_bytes < 5e9
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the disk of {{ $labels.instance }} has {{ $value | humanize1024 }}B left"
          runbook: docs/alerts.md#disk-full
      - alert: LogmeshDiskSlow
        expr: histogram_quantile(0.99, sum by (job, group, instance, le) (rate(logmesh_ledger_sync_seconds_bucket[5m]))) > 0.25
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "one of a hundred synced writes of {{ $labels.instance }} takes {{ $value | humanizeDuration }}"
          runbook: docs/alerts.md#disk-slow
      - alert: LogmeshCatchUpStalls
        expr: logmesh_catchup_active == 1 and logmesh_catchup_needed_blocks > logmesh_catchup_done_blocks and increase(logmesh_catchup_stored_blocks_total[5m]) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the catch-up of {{ $labels.instance }} has stored nothing for 5 minutes"
          runbook: docs/alerts.md#sync-stalled
      - alert: LogmeshPeerLied
        expr: increase(logmesh_catchup_failed_proofs_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "a peer gave {{ $labels.instance }} blocks that do not prove"
          runbook: docs/alerts.md#peer-lied
      - alert: LogmeshBackupOld
        expr: logmesh_group_backup_age_seconds > 2 * logmesh_group_backup_interval_seconds
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "the last good backup of {{ $labels.instance }} is {{ $value | humanizeDuration }} old"
          runbook: docs/alerts.md#backup-old
      - alert: LogmeshFeedNearlyFull
        expr: sum by (job, group) (logmesh_feed_children) > 0.9 * sum by (job, group) (logmesh_feed_places)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "the servers and feeders of group {{ $labels.group }} have few places left for replicas"
          runbook: docs/alerts.md#replicas-full
      - alert: LogmeshRestarts
        expr: changes(process_start_time_seconds[30m]) > 3 and on (job, instance) max_over_time(logmesh_node_info[30m])
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} was started {{ $value }} times in half an hour; its log says why it ended"
          runbook: docs/alerts.md#stopped
