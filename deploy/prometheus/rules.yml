# Written from deploy/observe. See docs/operate/monitoring.md.
groups:
  - name: chronik
    rules:
      - alert: ChronikNodeNotReady
        expr: >-
          up{job=~".*chronik.*"} == 0 or chronik_ready == 0 or label_replace(count by (job, namespace, cluster) (max_over_time(up{job=~".*chronik.*"}[1h])) unless count by (job, namespace, cluster) (up{job=~".*chronik.*"}) or on () absent(up{job=~".*chronik.*"}), "instance", "every node", "", "")
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} is down or not ready"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikNodeNotReady.md
      - alert: ChronikNoController
        expr: >-
          min by (job, namespace, cluster, cluster_id) (chronik_cluster_contact_age_seconds * ignoring (cluster_id) group_left (cluster_id) chronik_cluster_info or ignoring (cluster_id) chronik_cluster_contact_age_seconds) >= 5
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.job }} has no controller"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikNoController.md
      - alert: ChronikPartitionsOffline
        expr: >-
          max by (job, namespace, cluster) (chronik_cluster_offline_partitions and chronik_cluster_contact_age_seconds < 5 and chronik_ready == 1) > 0
        for: 1m
        labels:
          severity: page
        annotations:
          summary: "Partitions of {{ $labels.job }} have no leader"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikPartitionsOffline.md
      - alert: ChronikBelowMinISR
        expr: >-
          max by (job, namespace, cluster) (chronik_cluster_under_min_isr_partitions and chronik_cluster_contact_age_seconds < 5 and chronik_ready == 1) > 0
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "Partitions of {{ $labels.job }} are below min.insync.replicas"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikBelowMinISR.md
      - alert: ChronikDirectoryFailed
        expr: >-
          chronik_log_dir_failed == 1
        for: 0s
        labels:
          severity: page
        annotations:
          summary: "A write or sync has failed on {{ $labels.instance }}"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikDirectoryFailed.md
      - alert: ChronikDiskFull
        expr: >-
          chronik_log_disk_full == 1
        for: 0s
        labels:
          severity: page
        annotations:
          summary: "The disk of {{ $labels.instance }} is full, and producers are rejected"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikDiskFull.md
      - alert: ChronikDiskFillsUp
        expr: >-
          chronik_log_disk_free_bytes / chronik_log_disk_size_bytes < 0.4 and (min_over_time(chronik_log_disk_free_bytes[10m] offset 10m) - min_over_time(chronik_log_disk_free_bytes[10m])) * 24 > chronik_log_disk_free_bytes and (min_over_time(chronik_log_disk_free_bytes[10m] offset 20m) - min_over_time(chronik_log_disk_free_bytes[10m] offset 10m)) * 24 > chronik_log_disk_free_bytes and (min_over_time(chronik_log_disk_free_bytes[10m] offset 30m) - min_over_time(chronik_log_disk_free_bytes[10m] offset 20m)) * 24 > chronik_log_disk_free_bytes and (min_over_time(chronik_log_disk_free_bytes[10m] offset 40m) - min_over_time(chronik_log_disk_free_bytes[10m] offset 30m)) * 24 > chronik_log_disk_free_bytes unless (chronik_log_disk_free_bytes offset 40m + chronik_log_disk_expired_bytes offset 40m - chronik_log_disk_free_bytes - chronik_log_disk_expired_bytes) * 6 <= chronik_log_disk_free_bytes + chronik_log_disk_expired_bytes
        for: 10m
        labels:
          severity: page
        annotations:
          summary: "The disk of {{ $labels.instance }} has less than 40 % free, and will be full within 4 hours at the rate of the last 40 minutes"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikDiskFillsUp.md
      - alert: ChronikPartitionDamaged
        expr: >-
          chronik_broker_damaged_partitions > 0 unless chronik_log_dir_failed == 1
        for: 2m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} has a corrupt replica that no other replica can replace"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikPartitionDamaged.md
      - alert: ChronikRecordsMissing
        expr: >-
          chronik_broker_incomplete_partitions > 0
        for: 0s
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} has lost records that no other replica has"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikRecordsMissing.md
      - alert: ChronikUnderReplicated
        expr: >-
          max by (job, namespace, cluster) (chronik_cluster_under_replicated_partitions and chronik_cluster_contact_age_seconds < 5 and chronik_ready == 1) > 0
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "Replicas of {{ $labels.job }} are not in sync"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikUnderReplicated.md
      - alert: ChronikLinkBroken
        expr: >-
          chronik_cluster_broken_links > 0
        for: 2m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} cannot exchange data with another node, although a third node can with both"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikLinkBroken.md
      - alert: ChronikNodeNotSettled
        expr: >-
          chronik_settled == 0 and chronik_ready == 1
        for: 15m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} has not caught up after its start"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikNodeNotSettled.md
      - alert: ChronikSearchBehind
        expr: >-
          max by (job, namespace, cluster, topic) (chronik_search_lag_seconds) > 15
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "An index of {{ $labels.topic }} is more than 15 s behind"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikSearchBehind.md
      - alert: ChronikGroupFallsBehind
        expr: >-
          max by (job, namespace, cluster, tenant, group, topic) (max_over_time(chronik_group_lag_seconds[2m])) > 60 > max by (job, namespace, cluster, tenant, group, topic) (max_over_time(chronik_group_lag_seconds[2m] offset 5m))
        for: 30m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.group }} is more than a minute behind in {{ $labels.topic }}, and the lag is growing"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikGroupFallsBehind.md
      - alert: ChronikDeadLettersOwed
        expr: >-
          sum by (job, namespace, cluster, tenant, group) (chronik_share_dead_letters_owed) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "The dead letters of {{ $labels.group }} cannot be written"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikDeadLettersOwed.md
      - alert: ChronikJobsLost
        expr: >-
          chronik_share_group_losing_records > 0
        for: 1m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.group }} has given up records without an accept or a dead letter"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikJobsLost.md
      - alert: ChronikBackupStale
        expr: >-
          min by (job, namespace, cluster, cluster_id) (chronik_backup_age_seconds * ignoring (cluster_id) group_left (cluster_id) chronik_cluster_info or ignoring (cluster_id) chronik_backup_age_seconds) > 3 * (max by (job, namespace, cluster, cluster_id) (chronik_backup_interval_seconds * ignoring (cluster_id) group_left (cluster_id) chronik_cluster_info or ignoring (cluster_id) chronik_backup_interval_seconds) > 0)
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "The newest complete backup of {{ $labels.job }} is older than three intervals"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikBackupStale.md
      - alert: ChronikBackupDamaged
        expr: >-
          max by (job, namespace, cluster) (chronik_backup_damaged) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "The newest backup of {{ $labels.job }} has lost objects, and could not be replaced"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikBackupDamaged.md
      - alert: ChronikStoreNotOwned
        expr: >-
          max by (job, namespace, cluster) (chronik_store_not_owned) > 0
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.job }} does not own its object store, so it deletes nothing there"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikStoreNotOwned.md
      - alert: ChronikCompactionOverdue
        expr: >-
          chronik_log_compaction_overdue_seconds > 1800
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} keeps overwritten values for longer than max.compaction.lag.ms"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikCompactionOverdue.md
      - alert: ChronikTieringStalled
        expr: >-
          chronik_tier_upload_stalled_seconds > 60
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} cannot upload to tiered storage, so its disk fills up"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikTieringStalled.md
      - alert: ChronikTieredObjectsMissing
        expr: >-
          chronik_tier_missing_objects > 0
        for: 6m
        labels:
          severity: page
        annotations:
          summary: "{{ $labels.instance }} finds that the object store has lost tiered records"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikTieredObjectsMissing.md
      - alert: ChronikMirrorUnhealthy
        expr: >-
          max by (job, namespace, cluster, tenant, topic) (max_over_time(chronik_mirror_stopped_partitions[2m]) > 0 or max_over_time(chronik_mirror_inconsistent[2m]) > 0 or chronik_mirror_behind_seconds > 3600 or increase(chronik_mirror_skipped_offsets_total[1h]) > 0)
        for: 10m
        labels:
          severity: ticket
        annotations:
          summary: "A mirror topic of {{ $labels.job }} has stopped, is an hour behind, or differs from its source"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikMirrorUnhealthy.md
      - alert: ChronikNotificationsFail
        expr: >-
          chronik_notify_failing_targets > 0
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "{{ $labels.instance }} cannot send notifications to a target"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikNotificationsFail.md
      - alert: ChronikCertificateEnds
        expr: >-
          chronik_tls_expiry_seconds < 14 * 86400
        for: 5m
        labels:
          severity: ticket
        annotations:
          summary: "The certificate of {{ $labels.listener }} on {{ $labels.instance }} expires within 14 days"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikCertificateEnds.md
      - alert: ChronikHandlerBug
        expr: >-
          increase(chronik_wire_handler_panics_total[1h]) + increase(chronik_wire_handler_violations_total[1h]) > 0
        for: 0s
        labels:
          severity: ticket
        annotations:
          summary: "A request handler on {{ $labels.instance }} hit a bug in the last hour"
          runbook_url: https://github.com/chronik-stream/chronik/blob/main/docs/runbooks/ChronikHandlerBug.md
