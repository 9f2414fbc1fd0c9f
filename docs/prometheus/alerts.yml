# Prometheus alerts for leasehold. Add this file to `rule_files`, and delete a group whose metrics you do not collect.
groups:
  # The metrics of `leasehold jobs --prometheus`.
  - name: leasehold-jobs
    rules:
      - alert: LeaseholdJobFailed
        expr: leasehold_job_failed == 1
        labels: { severity: critical }
        annotations:
          summary: The job {{ $labels.name }} has failed. `leasehold show` prints the cause.

      - alert: LeaseholdJobOverdue
        expr: leasehold_job_overdue == 1
        labels: { severity: critical }
        annotations:
          summary: The job {{ $labels.name }} has not started in time. Check its lock, and what starts it.

      - alert: LeaseholdJobUnknown
        expr: leasehold_job_recorded == 0
        labels: { severity: warning }
        annotations:
          summary: The server has no record of the job {{ $labels.name }}. Check its name and prefix.

      # Without these two, the alerts above would stay silent when their metrics are missing or old.
      - alert: LeaseholdJobsUnreadable
        expr: leasehold_jobs_complete == 0 or absent(leasehold_jobs_complete)
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The state of some jobs is unknown. Run `leasehold jobs` to see why.

      - alert: LeaseholdJobMetricsStale
        expr: time() - node_textfile_mtime_seconds{file=~"(.*/)?jobs.prom"} > 15 * 60
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.file }} has not been written for 15 minutes.'

  # The metrics of the library's `metrics` feature.
  - name: leasehold-clients
    rules:
      # A client creates the counter at its first loss, which `increase` does not see.
      - alert: LeaseholdHoldLost
        expr: |
          increase(leasehold_losses_total{reason!~"closed|stepped_down"}[10m]) > 0
          or (leasehold_losses_total{reason!~"closed|stepped_down"} unless leasehold_losses_total offset 10m)
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has lost a hold ({{ $labels.reason }}). Its log names the lock.'

      # Holds were at risk for 45 s of the last two minutes. If you scrape every minute, one sample is enough.
      - alert: LeaseholdHoldsAtRisk
        expr: count_over_time((leasehold_holds_at_risk > 0)[2m:15s]) >= 3
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot renew its holds. Check its connection to the server.'
