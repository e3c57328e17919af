# Tests of the alert rules: `promtool test rules alerts.test.yml`. Each lists all alerts that fire.
rule_files: [alerts.yml]
evaluation_interval: 5m
tests:
  - name: a healthy cluster and the targets of other programs raise nothing
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'up{job="fe",instance="b"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="b"}', values: 1x60}
      - {series: 'quorate_is_leader{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_is_leader{job="fe",instance="b"}', values: 0x60}
      - {series: 'up{job="fe",namespace="other",instance="c"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",namespace="other",instance="c"}', values: 1x60}
      - {series: 'quorate_is_leader{job="fe",namespace="other",instance="c"}', values: 1x60}
      - {series: 'quorate_backup_interval_seconds{job="fe",instance="a"}', values: 0x60}
      - {series: 'process_start_time_seconds{job="fe",instance="a"}', values: 0x60}
      - {series: 'up{job="db",instance="d"}', values: 0x60}
      - {series: 'process_open_fds{job="db",instance="d"}', values: 99x60}
      - {series: 'process_max_fds{job="db",instance="d"}', values: 100x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples: []
  - name: a cluster that is down for hours is not hidden by another one
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1 0x200}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1 stale}
      - {series: 'up{job="fe",namespace="other",instance="c"}', values: 1x200}
      - {series: 'quorate_ready{job="fe",namespace="other",instance="c"}', values: 1x200}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 3h
        exp_samples:
          - {labels: '{alertname="QuorateDown",job="fe"}', value: 1}
  - name: a job that never could scrape is down
    interval: 1m
    input_series:
      - {series: 'up{job="quorate",instance="a"}', values: 0x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateDown",job="quorate"}', value: 1}
  - name: one target is down
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1 0x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1 stale}
      - {series: 'up{job="fe",instance="b"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="b"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="QuorateTargetDown",job="fe",instance="a"}', value: 1}
  - name: the targets of one cluster vanish
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1 1 stale}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1 1 stale}
      - {series: 'up{job="fe",namespace="other",instance="c"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",namespace="other",instance="c"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateAbsent",job="fe"}', value: 1}
  - name: there never was a target
    interval: 1m
    input_series:
      - {series: 'up{job="db",instance="d"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="QuorateAbsent"}', value: 1}
  - name: the leader of another cluster does not count
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_is_leader{job="fe",instance="a"}', values: 0x60}
      - {series: 'quorate_is_leader{job="fe",namespace="other",instance="c"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateWithoutLeader",job="fe"}', value: 1}
  - name: two frontends lead
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_is_leader{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_is_leader{job="fe",instance="b"}', values: 1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="QuorateTwoLeaders",job="fe"}', value: 1}
  - name: a frontend is in trouble
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_frontends{job="fe",instance="a",state="dead"}', values: 1x60}
      - {series: 'quorate_stalled{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="b"}', values: 0x60}
      - {series: 'quorate_lag_seconds{job="fe",instance="a"}', values: 11x60}
      - {series: 'quorate_term{job="fe",instance="a"}', values: 1+1x60}
      - {series: 'quorate_healings_total{job="fe",instance="a"}', values: 0x30 1x30}
      - {series: 'quorate_scrub_damaged_files_total{job="fe",instance="b"}', values: 0x30 1x30}
      - {series: 'starrocks_fe_meta_log_count{job="fe",instance="a"}', values: 3000000x60}
      - {series: 'quorate_module_rejected_total{job="fe",instance="a"}', values: 0+1x60}
      - {series: 'quorate_documents_total{job="fe",instance="a",done="failed"}', values: 0+5x60}
      - {series: 'quorate_clock_offset_seconds{job="fe",instance="a"}', values: -3x60}
      - {series: 'quorate_time_ahead_seconds{job="fe",instance="a"}', values: 90x60}
      - {series: 'quorate_deletion_pause_seconds{job="fe",instance="a"}', values: 86400x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="QuorateFrontendDead",job="fe"}', value: 1}
          - {labels: '{alertname="QuorateStalled",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateNotReady",job="fe",instance="b"}', value: 1}
          - {labels: '{alertname="QuorateDamage",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateDamage",job="fe",instance="b"}', value: 1}
          - {labels: '{alertname="QuorateLag",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateElections",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateWithoutSnapshot",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateModuleDefect",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateDocumentsFail",job="fe",instance="a",done="failed"}', value: 1}
          - {labels: '{alertname="QuorateClocks",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateTimeAhead",job="fe"}', value: 1}
          - {labels: '{alertname="QuorateDeletionPaused",job="fe"}', value: 1}
  - name: jobs stay late or keep failing, unlike those of a short burst
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_job_delay_seconds{job="fe",instance="a",module="shop"}', values: 0+30x60}
      - {series: 'quorate_job_delay_seconds{job="fe",instance="a",module="mail"}', values: 0x38 90x2 0x20}
      - {series: 'quorate_job_failures{job="fe",instance="a",module="shop"}', values: 4x60}
      - {series: 'quorate_job_failures{job="fe",instance="a",module="mail"}', values: 11x60}
      - {series: 'quorate_job_failures{job="fe",instance="b",module="mail"}', values: 0x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="QuorateJobsLate",job="fe",module="shop"}', value: 1}
          - {labels: '{alertname="QuorateJobFailing",job="fe",module="mail"}', value: 1}
  - name: requests wait at the leader, unlike those of a slow receiver or a follower that lags
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_is_leader{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_is_leader{job="fe",instance="b"}', values: 0x60}
      - {series: 'quorate_outbox_age_seconds{job="fe",instance="a",module="shop",receiver="payments"}', values: 0+60x60}
      - {series: 'quorate_outbox_age_seconds{job="fe",instance="a",module="shop",receiver="mail"}', values: 600x60}
      - {series: 'quorate_outbox_age_seconds{job="fe",instance="b",module="shop",receiver="mail"}', values: 0+60x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateRequestsWait",job="fe",module="shop",receiver="payments"}', value: 1}
  - name: a machine runs out of resources
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_low_on_disk{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_disk_free_bytes{job="fe",instance="a"}', values: 9x60}
      - {series: 'quorate_disk_size_bytes{job="fe",instance="a"}', values: 100x60}
      - series: 'starrocks_fe_journal_write_latency_ms_sum{job="fe",instance="a"}'
        values: 0+200x60
      - series: 'starrocks_fe_journal_write_latency_ms_count{job="fe",instance="a"}'
        values: 0+1x60
      - {series: 'quorate_disk_min_free_bytes{job="fe",instance="a"}', values: 7x60}
      - {series: 'quorate_memory_used_bytes{job="fe",instance="a"}', values: 76x60}
      - {series: 'quorate_memory_budget_bytes{job="fe",instance="a"}', values: 100x60}
      - {series: 'process_open_fds{job="fe",instance="a"}', values: 46x60}
      - {series: 'process_max_fds{job="fe",instance="a"}', values: 100x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateLowOnDisk",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateDiskFillsUp",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateSlowLog",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateDiskBudget",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateMemoryBudget",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateDescriptors",job="fe",instance="a"}', value: 1}
  - name: certificates and the audit log need care
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_certificate_expiry_seconds{job="fe",instance="a"}', values: 1000000x60}
      - {series: 'quorate_certificate_expiry_seconds{job="fe",instance="b"}', values: 2000000x60}
      - {series: 'quorate_tls_reload_failed{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_audit_dropped_total{job="fe",instance="a"}', values: 0+1x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 15m
        exp_samples:
          - {labels: '{alertname="QuorateCertificateExpires",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateReloadFailed",job="fe",instance="a"}', value: 1}
          - {labels: '{alertname="QuorateAuditEventsLost",job="fe",instance="a"}', value: 1}
  - name: backups fail while those of another cluster work
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_backup_interval_seconds{job="fe",instance="a"}', values: 600x60}
      - series: 'quorate_backup_last_success_timestamp_seconds{job="fe",instance="a"}'
        values: 60x60
      - {series: 'quorate_backup_failures_total{job="fe",instance="a"}', values: 0+1x60}
      - series: 'quorate_backup_interval_seconds{job="fe",namespace="other",instance="c"}'
        values: 600x60
      - series: 'quorate_backup_last_success_timestamp_seconds{job="fe",namespace="other",instance="c"}'
        values: 0+60x60
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="QuorateBackupOverdue",job="fe"}', value: 1}
          - {labels: '{alertname="QuorateBackupFails",job="fe"}', value: 1}
  - name: there never was a backup
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_backup_interval_seconds{job="fe",instance="a"}', values: 600x60}
      - series: 'quorate_backup_last_success_timestamp_seconds{job="fe",instance="a"}'
        values: 0x60
      - {series: 'process_start_time_seconds{job="fe",instance="a"}', values: 0x60}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="QuorateBackupOverdue",job="fe"}', value: 1}
  - name: an upgrade is forgotten
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x11000}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x11000}
      - {series: 'quorate_info{job="fe",instance="a",version="1"}', values: 1x11000}
      - {series: 'quorate_info{job="fe",instance="b",version="2"}', values: 1x11000}
      - {series: 'quorate_upgrade_waiting{job="fe",instance="a"}', values: 1x11000}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 7d
        exp_samples:
          - {labels: '{alertname="QuorateUpgradeUnfinished",job="fe"}', value: 1}
          - {labels: '{alertname="QuorateUpgradeWaits",job="fe"}', value: 1}
  - name: tasks of the lake keep failing
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - series: 'quorate_lake_tasks_failing{job="fe",instance="a",catalog="lake",kind="merge"}'
        values: 2x60
      - series: 'quorate_lake_tasks_failing{job="fe",instance="a",catalog="lake",kind="clean"}'
        values: 0x30 1x30
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - labels: '{alertname="QuorateLakeTasksFail",job="fe",catalog="lake",kind="merge"}'
            value: 1
  - name: a webhook lags
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - series: 'quorate_lake_webhook_lag_seconds{job="fe",instance="a",webhook="away"}'
        values: 0+60x60
      - series: 'quorate_lake_webhook_lag_seconds{job="fe",instance="a",webhook="busy"}'
        values: 5x60
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateWebhookLags",job="fe",webhook="away"}', value: 1}
  - name: a commit rule fails, and another one keeps refusing
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - series: 'quorate_lake_rule_failures_total{job="fe",instance="a",rule="bad"}'
        values: 0x35 1x25
      - series: 'quorate_lake_rule_failures_total{job="fe",instance="b",rule="bad"}'
        values: 0x35 1x25
      - series: 'quorate_lake_rule_failures_total{job="fe",instance="a",rule="mended"}'
        values: 0 7x59
      - series: 'quorate_lake_rule_refusals_total{job="fe",instance="a",rule="strict"}'
        values: 0+1x60
      - series: 'quorate_lake_rule_refusals_total{job="fe",instance="a",rule="once"}'
        values: 0x35 1x25
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="QuorateRuleFails",job="fe",rule="bad"}', value: 1}
          - {labels: '{alertname="QuorateRuleKeepsRefusing",job="fe",rule="strict"}', value: 1}
  - name: root stays without a password in one cluster, and soon gets one in another
    interval: 1m
    input_series:
      - {series: 'up{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_ready{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_root_without_password{job="fe",instance="a"}', values: 1x60}
      - {series: 'quorate_root_without_password{job="fe",instance="b"}', values: 1x60}
      - {series: 'quorate_root_without_password{job="new",instance="c"}', values: 1x10 0x50}
    promql_expr_test:
      - expr: count without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples:
          - {labels: '{alertname="QuorateOpenRoot",job="fe"}', value: 1}
