# Prometheus alerts for data safety. Load them with rule_files: [alerts.yaml]. They assume that the scrape job is
# named sherd, as in monitoring.md, which also describes how to respond to each.
#
# Every node reports what concerns the whole store. `max without (instance, server, pod)` makes that one alert.
groups:
  - name: sherd
    rules:
      - alert: SherdUnavailable
        expr: up{job="sherd"} == 0 or minio_cluster_health_status == 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} is down or cannot accept writes"

      - alert: SherdDriveOffline
        expr: max without (instance, server, pod) (minio_cluster_drive_offline_total > 0)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "offline drives: {{ $value }}. Bring them back before another drive fails"

      - alert: SherdObjectsAtRisk
        expr: max without (instance, server, pod) (sherd_objects_below_full_redundancy > 0)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "objects below full redundancy: {{ $value }}"

      - alert: SherdObjectsLost
        expr: max without (instance, server, pod) (sherd_lost_versions > 0 or sherd_quarantine_versions > 0)
        labels: { severity: critical }
        annotations:
          summary: "unreadable versions: {{ $value }}. See sherd lost and sherd quarantine"

      - alert: SherdFull
        expr: |
          max without (instance, server, pod) (
            minio_cluster_capacity_usable_free_bytes < 0.1 * minio_cluster_capacity_usable_total_bytes
          )
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "less than 10% of the capacity is free"

      - alert: SherdReplicationLagging
        expr: max without (instance, server, pod) (sherd_replication_lag_seconds > 900)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the replica of the bucket {{ $labels.bucket }} is {{ $value | humanizeDuration }} behind"

      - alert: SherdReplicationFailed
        expr: max without (instance, server, pod) (sherd_replication_failed_versions > 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "versions of {{ $labels.bucket }} that a target has refused: {{ $value }}. See sherd replicate failed"

      - alert: SherdReplicationDiffers
        expr: max without (instance, server, pod) (sherd_replication_differences > 0)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "versions of {{ $labels.bucket }} that differ at a target: {{ $value }}. See sherd replicate status"

      - alert: SherdQueueStuck
        expr: sherd_queue_stuck == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "the queue {{ $labels.queue }} {{ $labels.target }} of {{ $labels.instance }} is stuck: see sherd status"

      - alert: SherdHintsStuck
        expr: |
          sherd_drive_hint_oldest_seconds > 3600
          unless ignoring (drive) (increase(sherd_hints_replayed_total[30m]) > 0 or minio_cluster_drive_offline_total > 0)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is not replaying the writes that {{ $labels.drive }} has missed: see sherd status"

      # Without a quorum most loops fail, and would bury SherdUnavailable.
      - alert: SherdLoopStuck
        expr: sherd_loop_stuck == 1 unless ignoring (loop) minio_cluster_health_status == 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "the background loop {{ $labels.loop }} of {{ $labels.instance }} is stuck: see sherd status"

      - alert: SherdResizeStuck
        expr: max without (instance, server, pod) (sherd_resize_state{state=~"waiting|stuck"} == 1)
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "the resize has been {{ $labels.state }} for an hour: see sherd status"

      # The first metric counts the keys of a pass that has ended, the second the buckets whose pass cannot go on.
      - alert: SherdLifecycleFailing
        expr: |
          max without (instance, server, pod, name, pool, set) (
            sherd_lifecycle_failed_keys > 0 or sherd_job_failed_keys{name="lifecycle"} > 0
          )
        for: 2h
        labels: { severity: warning }
        annotations:
          summary: "lifecycle keeps failing{{ with $labels.bucket }} in {{ . }}{{ end }}: see sherd lifecycle status"

      - alert: SherdLifecycleOverdue
        expr: time() - max without (instance, server, pod) (sherd_lifecycle_last_pass_timestamp_seconds) > 2 * 86400
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "no lifecycle pass of {{ $labels.bucket }} has ended for {{ $value | humanizeDuration }}: see sherd lifecycle status"

      # A pass begins once in each period, unless the one before has not ended. A drained pool has no more passes.
      - alert: SherdScrubOverdue
        expr: |
          max without (instance, server, pod) (
            time() - sherd_scrub_round_started_seconds > ignoring (pool, set) group_left () 1.25 * sherd_scrub_period_seconds
            unless ignoring (set, state) sherd_pool_state{state="drained"}
          )
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "the last scrub pass on pool {{ $labels.pool }}, set {{ $labels.set }} (from 0) began {{ $value | humanizeDuration }} ago"

      - alert: SherdScrubFoundDamage
        expr: increase(sherd_scrub_damaged_total[1d]) > 0
        labels: { severity: warning }
        annotations:
          summary: "the scrub has found damaged shards: the log of {{ $labels.instance }} names the drives"

      - alert: SherdKmsOffline
        expr: minio_cluster_kms_online == 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.instance }} cannot use a KMS server: encrypted objects may be unreadable"

      # Certificates that live for days are renewed when a third of their life is left.
      - alert: SherdCertificateExpiring
        expr: |
          sherd_certificate_expiry_timestamp_seconds - time()
          < clamp_max((sherd_certificate_expiry_timestamp_seconds - sherd_certificate_start_timestamp_seconds) / 4, 14 * 86400)
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "the certificate in {{ $labels.folder }} of {{ $labels.instance }} has {{ $value | humanizeDuration }} left"
