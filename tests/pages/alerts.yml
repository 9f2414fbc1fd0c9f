# Tests of docs/prometheus/alerts.yml, for `promtool test rules`.
rule_files: [../../docs/prometheus/alerts.yml]
evaluation_interval: 15s

tests:
  - name: a job alerts while it is failed, overdue or unknown
    interval: 1m
    input_series:
      - { series: 'leasehold_job_failed{name="report"}', values: 0 1x5 0 }
      - { series: 'leasehold_job_overdue{name="backup"}', values: 0 1 0 }
      - { series: 'leasehold_job_recorded{name="typo"}', values: 1 0 1 }
    alert_rule_test:
      - { eval_time: 0m, alertname: LeaseholdJobFailed }
      - { eval_time: 0m, alertname: LeaseholdJobOverdue }
      - { eval_time: 0m, alertname: LeaseholdJobUnknown }
      - eval_time: 6m
        alertname: LeaseholdJobFailed
        exp_alerts:
          - exp_labels: { name: report, severity: critical }
            exp_annotations: { summary: 'The job report has failed. `leasehold show` prints the cause.' }
      - eval_time: 1m
        alertname: LeaseholdJobOverdue
        exp_alerts:
          - exp_labels: { name: backup, severity: critical }
            exp_annotations: { summary: 'The job backup has not started in time. Check its lock, and what starts it.' }
      - eval_time: 1m
        alertname: LeaseholdJobUnknown
        exp_alerts:
          - exp_labels: { name: typo, severity: warning }
            exp_annotations: { summary: 'The server has no record of the job typo. Check its name and prefix.' }
      - { eval_time: 7m, alertname: LeaseholdJobFailed }
      - { eval_time: 2m, alertname: LeaseholdJobOverdue }
      - { eval_time: 2m, alertname: LeaseholdJobUnknown }

  - name: incomplete or missing metrics alert after ten minutes
    interval: 1m
    input_series:
      - { series: leasehold_jobs_complete, values: 1x14 0x14 1x4 stale }
    alert_rule_test:
      - { eval_time: 14m, alertname: LeaseholdJobsUnreadable }
      - { eval_time: 24m, alertname: LeaseholdJobsUnreadable }
      - eval_time: 26m
        alertname: LeaseholdJobsUnreadable
        exp_alerts: &unreadable
          - exp_labels: { severity: warning }
            exp_annotations: { summary: 'The state of some jobs is unknown. Run `leasehold jobs` to see why.' }
      - { eval_time: 31m, alertname: LeaseholdJobsUnreadable }
      - { eval_time: 46m, alertname: LeaseholdJobsUnreadable, exp_alerts: *unreadable }

  - name: a file that is no longer written alerts
    interval: 1m
    input_series:
      - { series: 'node_textfile_mtime_seconds{file="/var/lib/node/jobs.prom"}', values: 0+60x10 600x20 }
      - { series: 'node_textfile_mtime_seconds{file="/var/lib/node/apt.prom"}', values: 0x30 }
    alert_rule_test:
      - { eval_time: 24m, alertname: LeaseholdJobMetricsStale }
      - eval_time: 26m
        alertname: LeaseholdJobMetricsStale
        exp_alerts:
          - exp_labels: { file: /var/lib/node/jobs.prom, severity: warning }
            exp_annotations: { summary: '/var/lib/node/jobs.prom has not been written for 15 minutes.' }

  - name: the first loss and each later loss alert, but not an orderly end
    interval: 1m
    input_series:
      - { series: 'leasehold_losses_total{instance="a",reason="expired"}', values: _x15 1x19 2x20 }
      - { series: 'leasehold_losses_total{instance="a",reason="closed"}', values: _x15 1+1x40 }
      - { series: 'leasehold_losses_total{instance="a",reason="stepped_down"}', values: _x15 1+1x40 }
    alert_rule_test:
      - { eval_time: 14m, alertname: LeaseholdHoldLost }
      - eval_time: 16m
        alertname: LeaseholdHoldLost
        exp_alerts: &lost
          - exp_labels: { instance: a, reason: expired, severity: critical }
            exp_annotations: { summary: 'a has lost a hold (expired). Its log names the lock.' }
      - { eval_time: 30m, alertname: LeaseholdHoldLost }
      - { eval_time: 36m, alertname: LeaseholdHoldLost, exp_alerts: *lost }
      - { eval_time: 50m, alertname: LeaseholdHoldLost }

  - name: the first abandoned work, later work and the first after a restart alert
    interval: 1m
    input_series:
      - { series: 'leasehold_abandoned_work_total{instance="a",class="orders"}', values: _x15 1x19 2x19 stale _x19 2x9 }
      - { series: 'up{instance="a"}', values: 1x90 }
    alert_rule_test:
      - { eval_time: 14m, alertname: LeaseholdWorkAbandoned }
      - eval_time: 16m
        alertname: LeaseholdWorkAbandoned
        exp_alerts: &abandoned
          - exp_labels: { instance: a, class: orders, severity: warning }
            exp_annotations: { summary: 'a has dropped a call during its work. Its log names the lock.' }
      - { eval_time: 30m, alertname: LeaseholdWorkAbandoned }
      - { eval_time: 36m, alertname: LeaseholdWorkAbandoned, exp_alerts: *abandoned }
      - { eval_time: 50m, alertname: LeaseholdWorkAbandoned }
      - { eval_time: 76m, alertname: LeaseholdWorkAbandoned, exp_alerts: *abandoned }

  - name: holds that stay at risk or are often at risk alert, but not one failed renewal
    interval: 15s
    input_series:
      - { series: 'leasehold_holds_at_risk{instance="once"}', values: _x15 50 0x10 }
      - { series: 'leasehold_holds_at_risk{instance="lasting"}', values: 0x12 1x12 }
      - { series: 'leasehold_holds_at_risk{instance="often"}', values: 0x9 1 0 0 1 0 0 1 0 0 }
    alert_rule_test:
      - { eval_time: 2m, alertname: LeaseholdHoldsAtRisk }
      - eval_time: 4m
        alertname: LeaseholdHoldsAtRisk
        exp_alerts:
          - exp_labels: { instance: lasting, severity: warning }
            exp_annotations: { summary: 'lasting cannot renew its holds. Check its connection to the server.' }
          - exp_labels: { instance: often, severity: warning }
            exp_annotations: { summary: 'often cannot renew its holds. Check its connection to the server.' }

  - name: a crash or --max-hold alerts although the next run succeeds before the scrape, as does a corrected clock
    interval: 1m
    input_series:
      - { series: 'leasehold_job_failed{name="a"}', values: 0x60 }
      - { series: 'leasehold_job_lost_runs{name="a"}', values: 0x29 1 stale 1x30 }
      - { series: 'leasehold_job_created_timestamp_seconds{name="a"}', values: 5x30 stale 5x30 }
      - { series: 'leasehold_job_lost_runs{name="clock"}', values: 0x29 1 0x30 }
      - { series: 'leasehold_job_created_timestamp_seconds{name="clock"}', values: 5x60 }
    promql_expr_test:
      - eval_time: 29m
        expr: &firing 'count by (alertname, name) (ALERTS{alertstate="firing",alertname!~".*Unreadable"})'
      - eval_time: 31m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="LeaseholdJobRunLost",name="a"}', value: 1 }
          - { labels: '{alertname="LeaseholdJobRunLost",name="clock"}', value: 1 }
      - eval_time: 46m
        expr: *firing

  - name: a run that is lost during an outage of the metrics alerts afterwards
    interval: 1m
    input_series:
      - { series: 'leasehold_job_lost_runs{name="a"}', values: 2x29 stale _x59 3x9 }
      - { series: 'leasehold_job_created_timestamp_seconds{name="a"}', values: 5x29 stale _x59 5x9 }
      - { series: 'leasehold_job_lost_runs{name="healthy"}', values: 2x29 stale _x59 2x9 }
      - { series: 'leasehold_job_created_timestamp_seconds{name="healthy"}', values: 5x29 stale _x59 5x9 }
    promql_expr_test:
      - eval_time: 91m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="LeaseholdJobRunLost",name="a"}', value: 1 }

  - name: a loss of data warns, and a lost run in a new record alerts even if the count is the same
    interval: 1m
    input_series:
      - { series: 'leasehold_job_lost_runs{name="a"}', values: 1x60 }
      - { series: 'leasehold_job_created_timestamp_seconds{name="a"}', values: 5x29 1800x30 }
      - { series: 'leasehold_job_lost_runs{name="idle"}', values: 3x29 0x30 }
      - { series: 'leasehold_job_created_timestamp_seconds{name="idle"}', values: 5x9 stale _x19 1800x30 }
      - { series: 'leasehold_job_lost_runs{name="new"}', values: _x30 1x30 }
      - { series: 'leasehold_job_created_timestamp_seconds{name="new"}', values: _x30 1800x30 }
    promql_expr_test:
      - eval_time: 31m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="LeaseholdJobRunLost",name="a"}', value: 1 }
          - { labels: '{alertname="LeaseholdJobRecordLost",name="a"}', value: 1 }
          - { labels: '{alertname="LeaseholdJobRecordLost",name="idle"}', value: 1 }
          - { labels: '{alertname="LeaseholdJobRunLost",name="new"}', value: 1 }
      - eval_time: 46m
        expr: *firing

  - name: a failed or crashed attempt whose retry succeeds does not alert
    interval: 1m
    input_series:
      - { series: 'leasehold_job_failed{name="a"}', values: 0x30 1x20 0x9 }
      - { series: 'leasehold_job_retry_due{name="a"}', values: 0x30 1x20 0x9 }
      - { series: 'leasehold_job_failed{name="crash"}', values: 0x30 1x20 0x9 }
      - { series: 'leasehold_job_retry_due{name="crash"}', values: 0x33 1x17 0x9 }
    promql_expr_test:
      - eval_time: 1h
        expr: count_over_time(ALERTS{alertstate="firing",alertname!~".*Unreadable"}[30m])

  - name: one failed scrape does not alert
    interval: 1m
    input_series:
      - { series: 'leasehold_job_lost_runs{name="a"}', values: 2x34 stale 2x30 }
      - { series: 'leasehold_job_created_timestamp_seconds{name="a"}', values: 5x34 stale 5x30 }
      - { series: 'leasehold_losses_total{instance="a",reason="gone"}', values: 1x34 stale 1x30 }
      - { series: 'leasehold_abandoned_work_total{instance="a"}', values: 1x34 stale 1x30 }
      - { series: 'up{instance="a"}', values: 1x34 0 1x30 }
    promql_expr_test:
      - eval_time: 1h
        expr: count_over_time(ALERTS{alertstate="firing",alertname!~".*Unreadable"}[30m])

  - name: the first loss after a restart alerts, as does a loss during an outage of the metrics
    interval: 1m
    input_series:
      - { series: 'leasehold_losses_total{instance="a",reason="gone"}', values: 1x19 stale _x19 1x19 stale _x19 2x9 }
      - { series: 'up{instance="a"}', values: 1x59 0x19 1x9 }
    promql_expr_test:
      - eval_time: 41m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="LeaseholdHoldLost"}', value: 1 }
      - eval_time: 55m
        expr: *firing
      - eval_time: 81m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="LeaseholdHoldLost"}', value: 1 }

  # The pauses are a day old after three minutes.
  - name: a stopped job raises no critical alert while it is paused, and is failed again afterwards
    interval: 1m
    input_series:
      - { series: 'leasehold_job_created_timestamp_seconds{name="a"}', values: 5x70 }
      - { series: 'leasehold_job_lost_runs{name="a"}', values: 0x19 1x50 }
      - { series: 'leasehold_job_failed{name="a"}', values: 0x19 1x50 }
      - { series: 'leasehold_job_paused{name="a"}', values: 0x20 1x38 0x10 }
    promql_expr_test:
      - eval_time: 20m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="LeaseholdJobRunLost",name="a"}', value: 1 }
      - eval_time: 22m
        expr: *firing
      - eval_time: 59m
        expr: *firing
      - eval_time: 66m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="LeaseholdJobFailed",name="a"}', value: 1 }

  - name: a conflict and a pause without an end warn
    interval: 1m
    input_series:
      - { series: 'leasehold_job_conflict{name="a"}', values: 0 1 0 }
      - { series: 'leasehold_job_pause_start_timestamp_seconds{name="forgotten"}', values: -86220x5 }
      - { series: 'leasehold_job_pause_start_timestamp_seconds{name="planned"}', values: -86220x5 }
      - { series: 'leasehold_job_pause_end_timestamp_seconds{name="planned"}', values: 3600x5 }
    promql_expr_test:
      - eval_time: 1m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="LeaseholdJobScheduleConflict",name="a"}', value: 1 }
      - eval_time: 2m
        expr: *firing
      - eval_time: 4m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="LeaseholdJobStillPaused",name="forgotten"}', value: 1 }

  - name: lasting overload warns, and one stall does not
    interval: 1m
    input_series:
      - { series: 'leasehold_unsent_calls_total{instance="overloaded"}', values: 0+100x10 }
      - { series: 'leasehold_unsent_calls_total{instance="stalled"}', values: 0 0 500x8 }
    promql_expr_test:
      - eval_time: 7m
        expr: *firing
        exp_samples:
          - { labels: '{alertname="LeaseholdServerOverloaded"}', value: 1 }

  - name: a hold of over an hour warns until it ends, and a shorter one does not
    interval: 1m
    input_series:
      - { series: 'leasehold_long_holds{instance="stuck",over="10m"}', values: 1 1 1 0 }
      - { series: 'leasehold_long_holds{instance="stuck",over="1h"}', values: _ 1 1 0 }
      - { series: 'leasehold_long_holds{instance="job",over="1m"}', values: 1x3 }
      - { series: 'leasehold_long_holds{instance="job",over="10m"}', values: 1x3 }
    alert_rule_test:
      - { eval_time: 0m, alertname: LeaseholdLongHold }
      - eval_time: 1m
        alertname: LeaseholdLongHold
        exp_alerts:
          - exp_labels: { instance: stuck, over: 1h, severity: warning }
            exp_annotations: { summary: 'stuck has held a lock for over 1h. `leasehold list` shows which.' }
      - { eval_time: 3m, alertname: LeaseholdLongHold }

  - name: the alert about a long hold lasts through a failed scrape, and ends with the hold or after a restart
    interval: 1m
    input_series:
      - { series: 'leasehold_long_holds{instance="released",over="1h"}', values: 1 1 stale 1 0x6 }
      - { series: 'leasehold_long_holds{instance="restarted",over="1h"}', values: 1 1 stale }
    promql_expr_test:
      - eval_time: 2m
        expr: sum by (instance) (ALERTS{alertname="LeaseholdLongHold", alertstate="firing"})
        exp_samples:
          - { labels: '{instance="released"}', value: 1 }
          - { labels: '{instance="restarted"}', value: 1 }
      - eval_time: 4m
        expr: sum by (instance) (ALERTS{alertname="LeaseholdLongHold", alertstate="firing"})
        exp_samples:
          - { labels: '{instance="restarted"}', value: 1 }
    alert_rule_test:
      - { eval_time: 7m, alertname: LeaseholdLongHold }
