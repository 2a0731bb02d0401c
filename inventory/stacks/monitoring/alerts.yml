# Each node of `serve.on` reports the whole cluster. `max` and `min` make one alert of their answers.
groups:
  - name: skep
    rules:
      - alert: SkepSilent
        expr: absent(time() - skep_reading_timestamp_seconds < 300)
        for: 5m
        annotations: {summary: "No manager has new metrics"}
      - alert: NoLeader
        expr: max(skep_swarm_up) == 0
        for: 2m
        annotations: {summary: "The swarm has no leader"}
      - alert: NodeDown
        expr: max by (node) (skep_node_up) == 0
        for: 2m
        annotations: {summary: "{{ $labels.node }} is down"}
      - alert: TasksMissing
        expr: min by (service) (skep_service_wanted_tasks - skep_service_running_tasks) > 0
        for: 10m
        annotations: {summary: "{{ $labels.service }} has too few tasks"}
      - alert: BackupOld
        expr: time() - max by (volume) (skep_volume_backup_timestamp_seconds) > 86400
        for: 24h
        annotations: {summary: "{{ $labels.volume }} has no recent backup"}
      - alert: JobFailed
        expr: max by (service) (skep_job_last_run_success) == 0
        annotations: {summary: "The last run of {{ $labels.service }} did not succeed"}
      - alert: JobOverdue
        expr: time() - max by (service) (skep_job_next_run_timestamp_seconds and skep_service_wanted_tasks == 0) > 600
        annotations: {summary: "{{ $labels.service }} is overdue"}
