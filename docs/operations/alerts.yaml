# Prometheus alerts for data safety. Load them with rule_files: [alerts.yaml]. They assume that the scrape job is
# named sherd, as in monitoring.md, which also describes how to respond to each.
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
        expr: minio_cluster_drive_offline_total > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} drives of {{ $labels.instance }} are offline: bring them back before another one fails"

      - alert: SherdObjectsAtRisk
        expr: sherd_objects_below_full_redundancy > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "{{ $value }} objects of {{ $labels.instance }} lack shards on some drive"

      - alert: SherdObjectsLost
        expr: sherd_lost_versions > 0 or sherd_quarantine_versions > 0
        labels: { severity: critical }
        annotations:
          summary: "{{ $value }} versions of {{ $labels.instance }} cannot be read: see sherd lost and sherd quarantine"

      - alert: SherdFull
        expr: minio_cluster_capacity_usable_free_bytes < 0.1 * minio_cluster_capacity_usable_total_bytes
        for: 30m
        labels: { severity: warning }
        annotations:
          summary: "less than 10% of the capacity of {{ $labels.instance }} is free"

      - alert: SherdReplicationLagging
        expr: sherd_replication_lag_seconds > 900
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "the replica of the bucket {{ $labels.bucket }} is {{ $value | humanizeDuration }} behind"

      - alert: SherdReplicationFailed
        expr: sherd_replication_failed_versions > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "a target has refused {{ $value }} versions of {{ $labels.bucket }}: see sherd replicate failed"

      - alert: SherdReplicationDiffers
        expr: sherd_replication_differences > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "a target differs in {{ $value }} versions of {{ $labels.bucket }}: see sherd replicate status"

      - alert: SherdQueueStuck
        expr: sherd_queue_stuck == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "the queue {{ $labels.queue }} {{ $labels.target }} of {{ $labels.instance }} is stuck: see sherd status"

      - alert: SherdResizeStuck
        expr: sherd_resize_state{state=~"waiting|stuck"} == 1
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "the resize of {{ $labels.instance }} has been {{ $labels.state }} for an hour: see sherd status"
