# Prometheus alerts for leasehold. Add this file to `rule_files`, and delete a group whose metrics you do not collect.
groups:
  # The metrics of `leasehold jobs --prometheus`. A paused job raises no critical alert.
  - name: leasehold-jobs
    rules:
      # The count has risen in the last 15 minutes, or is above 0 in a new record. `last_over_time` bridges up to a day
      # without samples. If Prometheus has no earlier sample, this fires once for old losses.
      - alert: LeaseholdJobRunLost
        expr: |
          (
            max_over_time(leasehold_job_lost_runs[5m]) > last_over_time(leasehold_job_lost_runs[1d] offset 15m)
            or (
              last_over_time(leasehold_job_lost_runs[5m]) > 0
              unless last_over_time(leasehold_job_created_timestamp_seconds[5m])
                == last_over_time(leasehold_job_created_timestamp_seconds[1d] offset 15m)
            )
          )
          unless last_over_time(leasehold_job_paused[5m]) == 1
        labels: { severity: critical }
        annotations:
          summary: A run of the job {{ $labels.name }} has failed or was missed. `leasehold show` prints which.

      # The delay lets an instance restart and repeat an attempt that has crashed. A job that is still failed after a pause
      # alerts again. A run that was handed over counts as failed once no instance has taken it for a minute.
      - alert: LeaseholdJobFailed
        expr: leasehold_job_failed == 1 unless leasehold_job_retry_due == 1 unless leasehold_job_paused == 1
        for: 5m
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

      - alert: LeaseholdJobRecordLost
        expr: |
          changes(leasehold_job_created_timestamp_seconds[15m]) > 0
          or leasehold_job_created_timestamp_seconds
            != last_over_time(leasehold_job_created_timestamp_seconds[1d] offset 15m)
        labels: { severity: warning }
        annotations:
          summary: The server has lost the record of the job {{ $labels.name }}. Check that its latest run succeeded.

      - alert: LeaseholdJobStillPaused
        expr: |
          time() - leasehold_job_pause_start_timestamp_seconds > 24 * 3600
          unless leasehold_job_pause_end_timestamp_seconds
        labels: { severity: warning }
        annotations:
          summary: The job {{ $labels.name }} has been paused for over a day. Resume it, and pause it with --for if it must wait longer.

      - alert: LeaseholdJobScheduleConflict
        expr: leasehold_job_conflict == 1
        labels: { severity: warning }
        annotations:
          summary: Two schedules use the job name {{ $labels.name }}. `leasehold jobs` prints both.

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
      # A client creates the counter at its first loss, which `increase` does not see. A counter is new if its last
      # known value differs, or if a successful scrape did not have it.
      - alert: LeaseholdHoldLost
        expr: |
          increase(leasehold_losses_total{reason!~"closed|stepped_down"}[10m]) > 0
          or (
            leasehold_losses_total{reason!~"closed|stepped_down"}
            unless leasehold_losses_total offset 10m
            unless (
              leasehold_losses_total == last_over_time(leasehold_losses_total[1d] offset 10m)
              unless on (job, instance) up offset 10m == 1
            )
          )
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.instance }} has lost a hold ({{ $labels.reason }}). Its log names the lock.'

      # Holds were at risk for 45 s of the last two minutes. If you scrape every minute, one sample is enough.
      - alert: LeaseholdHoldsAtRisk
        expr: count_over_time((leasehold_holds_at_risk > 0)[2m:15s]) >= 3
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} cannot renew its holds. Check its connection to the server.'

      # To alert sooner for a class of requests, append
      # `or last_over_time(leasehold_long_holds{over="1m", class="orders"}[5m]) > 0`.
      # To exclude a class that is held on purpose, write `{over="1h", class!="singleton"}`.
      # `Lock::metrics_class` sets the class.
      #
      # The range keeps the alert firing through a failed scrape. It also makes the alert outlast the hold by five minutes
      # if the process restarts. With `metrics-tracing-context`, a hold's start and end can count in different series, so
      # write `sum by (job, instance, class, over) (last_over_time(…)) > 0`.
      - alert: LeaseholdLongHold
        expr: last_over_time(leasehold_long_holds{over="1h"}[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has held a lock for over {{ $labels.over }}. `leasehold list` shows which.'

      # A short stall ends before this fires.
      - alert: LeaseholdServerOverloaded
        expr: increase(leasehold_unsent_calls_total[3m]) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} fails calls because its server is overloaded or unreachable.'

      # The second part detects a new counter, as for `LeaseholdHoldLost`.
      - alert: LeaseholdWorkAbandoned
        expr: |
          increase(leasehold_abandoned_work_total[10m]) > 0
          or (
            leasehold_abandoned_work_total
            unless leasehold_abandoned_work_total offset 10m
            unless (
              leasehold_abandoned_work_total == last_over_time(leasehold_abandoned_work_total[1d] offset 10m)
              unless on (job, instance) up offset 10m == 1
            )
          )
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.instance }} has dropped a call during its work. Its log names the lock.'
