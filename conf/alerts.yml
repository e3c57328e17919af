# Alert rules for Prometheus. Load the file with `rule_files`, and scrape /metrics at http_port of
# every frontend. Targets with the same labels `cluster`, `namespace` and `job` count as one cluster;
# the first two may be missing. alerts.test.yml tests the rules.
# Each runbook_url names the manual of the Debian package. Replace its beginning if you serve a copy.
groups:
  - name: quorate
    rules:
      # `up` of the frontends: of targets that have answered as one, under any name of the job, and
      # of all targets of a job with "quorate" in its name, which may never have answered.
      - record: quorate:up
        expr: >-
          up{job=~"(?i).*quorate.*"}
          or (up and on (cluster, namespace, job, instance)
          (quorate_ready or last_over_time(quorate:up[1h])))
      - alert: QuorateDown
        expr: max by (cluster, namespace, job) (quorate:up) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No frontend of {{ $labels.job }} answers Prometheus
          action: Start the frontends. If they run, check the token and trusted_networks.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratedown
      - alert: QuorateTargetDown
        expr: >-
          quorate:up == 0
          and on (cluster, namespace, job) max by (cluster, namespace, job) (quorate:up) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer Prometheus"
          action: Start the frontend. If it runs, the page of targets in Prometheus has the error.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratetargetdown
      - alert: QuorateAbsent
        expr: >-
          group by (cluster, namespace, job) (last_over_time(quorate:up[1d]))
          unless group by (cluster, namespace, job) (quorate:up)
          or absent(last_over_time(quorate:up[1d]))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: Prometheus has no targets for a cluster {{ $labels.job }}
          action: Check the discovery of targets. For a cluster that was removed, this ends in a day.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quorateabsent
      - alert: QuorateWithoutLeader
        expr: sum by (cluster, namespace, job) (quorate_is_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No frontend of {{ $labels.job }} leads a majority, so writes fail
          action: Start a majority of the followers; docs/operate/repair.md helps if they are lost.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratewithoutleader
      - alert: QuorateTwoLeaders
        expr: sum by (cluster, namespace, job) (quorate_is_leader) > 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} has several leaders, so it is several clusters"
          action: Compare ClusterId in SHOW FRONTENDS. If that is meant, give each a label `cluster`.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratetwoleaders
      - alert: QuorateFrontendDead
        expr: max by (cluster, namespace, job) (quorate_frontends{state="dead"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} frontends of {{ $labels.job }} do not answer"
          action: SHOW FRONTENDS names them. Start them, or drop and replace them.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratefrontenddead
      - alert: QuorateStalled
        expr: quorate_stalled == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot apply log entries"
          action: ErrMsg of SHOW FRONTENDS has the reason.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratestalled
      - alert: QuorateNotReady
        expr: quorate_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes no clients"
          action: /readyz at http_port has the reason.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratenotready
      - alert: QuorateDamage
        expr: increase(quorate_healings_total[1h]) > 0 or increase(quorate_scrub_damaged_files_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has found damaged data"
          action: Its fe.log names the file. Check the disk.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratedamage
      - alert: QuorateLowOnDisk
        expr: quorate_low_on_disk == 1
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} is almost full
          action: Free some space. This frontend still stores all writes, and ends if its disk runs out. Writes are refused if no frontend with room can lead.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratelowondisk
      - alert: QuorateLag
        expr: quorate_lag_seconds > 10
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          action: Its processor or its disk may be too slow.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratelag
      - alert: QuorateElections
        expr: changes(quorate_term[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value }} elections in a quarter of an hour"
          action: fe.log has the reason for each new leader. Look for slow disks or a bad network.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quorateelections
      - alert: QuorateSlowLog
        expr: >-
          rate(starrocks_fe_journal_write_latency_ms_sum[5m])
          / rate(starrocks_fe_journal_write_latency_ms_count[5m]) > 100
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value | humanize }} ms to sync its log"
          action: Use a faster disk for meta_dir, or move other programs away from it.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quorateslowlog
      - alert: QuorateWithoutSnapshot
        expr: starrocks_fe_meta_log_count > 2000000
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes no snapshots, so its log grows"
          action: fe.log has the reason.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratewithoutsnapshot
      - alert: QuorateModuleDefect
        expr: increase(quorate_module_rejected_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The module failed to run commands on {{ $labels.instance }}
          action: Find the reason with `quorate replay`, and consider ROLLBACK MODULE.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratemoduledefect
      - alert: QuorateDocumentsFail
        expr: increase(quorate_documents_total{done="failed"}[10m]) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read or write metadata files of tables"
          action: Look at the object store and its keys.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratedocumentsfail
      - alert: QuorateClocks
        expr: abs(quorate_clock_offset_seconds) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.frontend }} differs from the leader's
          action: Synchronise the clocks with NTP. Above 5 s, no frontend can join.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quorateclocks
      - alert: QuorateTimeAhead
        expr: max by (cluster, namespace, job) (quorate_time_ahead_seconds) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The time of {{ $labels.job }} is {{ $value | humanizeDuration }} ahead of the clocks
          action: Check that the clocks are right, then run ALTER SYSTEM RESET CLOCK.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratetimeahead
      - alert: QuorateDeletionPaused
        expr: max by (cluster, namespace, job) (quorate_deletion_pause_seconds) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The time of {{ $labels.job }} has leapt, so nothing is deleted by age for a day
          action: If the clocks are right, run ALTER SYSTEM CONFIRM CLOCK. If not, set them today.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratedeletionpaused
      - alert: QuorateJobsLate
        expr: max by (cluster, namespace, job, module) (quorate_job_delay_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The jobs of module {{ $labels.module }} are {{ $value | humanizeDuration }} late
          action: If the delay grows, let the module add fewer or cheaper jobs.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratejobslate
      - alert: QuorateJobFailing
        expr: max by (cluster, namespace, job, module) (quorate_job_failures) >= 10
        labels: {severity: warning}
        annotations:
          summary: A job of module {{ $labels.module }} has failed {{ $value }} times in a row
          action: SELECT * FROM quorate.jobs shows its error.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratejobfailing
      # A frontend that lags still has requests that are finished, so only the leader counts.
      - alert: QuorateRequestsWait
        expr: >-
          max by (cluster, namespace, job, module, receiver) (quorate_outbox_age_seconds
          and on (cluster, namespace, job, instance) quorate_is_leader == 1) > 900
        labels: {severity: warning}
        annotations:
          summary: Module {{ $labels.module }} has waited {{ $value | humanizeDuration }} for receiver {{ $labels.receiver }}
          action: SELECT * FROM quorate.outbox shows why.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoraterequestswait
      - alert: QuorateUpgradeUnfinished
        expr: >-
          count by (cluster, namespace, job)
          (count by (cluster, namespace, job, version) (quorate_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: The frontends of {{ $labels.job }} have run different versions for a day
          action: Install the new version on the others, and restart them one after the other.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quorateupgradeunfinished
      - alert: QuorateUpgradeWaits
        expr: max by (cluster, namespace, job) (quorate_upgrade_waiting) == 1
        for: 7d
        labels: {severity: warning}
        annotations:
          summary: A cluster version or a catalog has waited for a week in {{ $labels.job }}
          action: Finish the upgrade with `quorate upgrade`.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quorateupgradewaits
      - alert: QuorateDiskFillsUp
        expr: quorate_disk_free_bytes / quorate_disk_size_bytes < 0.1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Less than a tenth of the disk of {{ $labels.instance }} is free
          action: Free some space, or enlarge the disk of meta_dir.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratediskfillsup
      - alert: QuorateDiskBudget
        expr: quorate_disk_free_bytes < 1.5 * quorate_disk_min_free_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} will soon refuse writes for lack of disk space'
          action: Look at quorate_disk_used_bytes, and enlarge the disk of meta_dir.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratediskbudget
      - alert: QuorateMemoryBudget
        expr: quorate_memory_used_bytes / quorate_memory_budget_bytes > 0.75
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses more than three quarters of its memory'
          action: Look for large queries, or give the frontend more memory.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratememorybudget
      - alert: QuorateDescriptors
        expr: >-
          process_open_fds / process_max_fds > 0.45
          and on (cluster, namespace, job, instance) quorate_ready
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} will soon refuse connections"
          action: Connections may use half of the file descriptors. Raise LimitNOFILE, or close some.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratedescriptors
      - alert: QuorateCertificateExpires
        expr: quorate_certificate_expiry_seconds - time() < 14 * 86400
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A certificate of {{ $labels.instance }} expires within two weeks, or has expired
          action: Replace it as docs/operate/secure.md describes.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratecertificateexpires
      - alert: QuorateReloadFailed
        expr: quorate_tls_reload_failed == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot use the changed files in tls_dir"
          action: fe.log has the reason. Mend the files before the next start.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratereloadfailed
      - alert: QuorateOpenRoot
        expr: max by (cluster, namespace, job) (quorate_root_without_password) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: root has no password in {{ $labels.job }}, so each client has all privileges
          action: Give each client a login, then run SET PASSWORD FOR root = PASSWORD('..').
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quorateopenroot
      - alert: QuorateAuditEventsLost
        expr: increase(quorate_audit_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: Events are missing in the audit log of {{ $labels.instance }}
          action: The disk of the audit log is full or too slow.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quorateauditeventslost
      # A cluster that never had a backup counts from the start of its oldest frontend.
      - alert: QuorateBackupOverdue
        expr: >-
          time() - (max by (cluster, namespace, job) (quorate_backup_last_success_timestamp_seconds > 0)
          or min by (cluster, namespace, job) (process_start_time_seconds and
          on (cluster, namespace, job, instance) quorate_ready))
          > 2 * max by (cluster, namespace, job) (quorate_backup_interval_seconds > 0)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has had no backup for two intervals"
          action: SHOW PROC '/backups' lists the backups and the failed attempts.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratebackupoverdue
      - alert: QuorateBackupFails
        expr: sum by (cluster, namespace, job) (increase(quorate_backup_failures_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: A backup of {{ $labels.job }} has failed
          action: SHOW PROC '/backups' has the error.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratebackupfails
      - alert: QuorateLakeTasksFail
        expr: max by (cluster, namespace, job, catalog, kind) (quorate_lake_tasks_failing) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: Tasks of the kind {{ $labels.kind }} keep failing in {{ $labels.catalog }}
          action: SELECT * FROM quorate.maintenance WHERE Failures > 0 has the errors, and Advice in quorate.table_health the declined tables.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratelaketasksfail
      - alert: QuorateWebhookLags
        expr: min by (cluster, namespace, job, webhook) (quorate_lake_webhook_lag_seconds) > 900
        labels: {severity: warning}
        annotations:
          summary: Events of the webhook {{ $labels.webhook }} have waited for 15 minutes
          action: SHOW WEBHOOKS has the reason.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoratewebhooklags
      - alert: QuorateRuleFails
        expr: >-
          max by (cluster, namespace, job, catalog, rule)
          (increase(quorate_lake_rule_failures_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: The commit rule {{ $labels.rule }} gives no result in {{ $labels.catalog }}
          action: >-
            CHECK COMMIT RULE {{ $labels.rule }} or `quorate module logs` has the reason.
            ALTER COMMIT RULE {{ $labels.rule }} WARN lets writers pass.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoraterulefails
      # A single refusal is a rule at work. Refusals that go on are a job that cannot write.
      - alert: QuorateRuleKeepsRefusing
        expr: >-
          max by (cluster, namespace, job, catalog, rule)
          (increase(quorate_lake_rule_refusals_total[15m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: The commit rule {{ $labels.rule }} keeps refusing in {{ $labels.catalog }}
          action: Mend the job, or run ALTER COMMIT RULE {{ $labels.rule }} WARN.
          runbook_url: file:///usr/share/doc/quorate/docs/operate/alerts.md#quoraterulekeepsrefusing
