# Alert rules for Prometheus, for any name of the job. Load the file with `rule_files`, and scrape
# /metrics at http_port of every frontend.
groups:
  - name: quorate
    rules:
      - alert: QuorateWithoutLeader
        expr: sum by (job) (quorate_is_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No frontend of {{ $labels.job }} leads, so writes fail
          action: Start a majority of the followers; docs/operations.md helps if they are lost.
      - alert: QuorateFrontendDead
        expr: max by (job) (quorate_frontends{state="dead"}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value }} frontends of {{ $labels.job }} do not answer"
          action: SHOW FRONTENDS names them. Start them, or drop and replace them.
      - alert: QuorateStalled
        expr: quorate_stalled == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} cannot apply log entries"
          action: ErrMsg of SHOW FRONTENDS has the reason.
      - alert: QuorateNotReady
        expr: quorate_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes no clients"
          action: /readyz at http_port has the reason.
      - alert: QuorateLowOnDisk
        expr: quorate_low_on_disk == 1
        labels: {severity: critical}
        annotations:
          summary: The disk of {{ $labels.instance }} is almost full
          action: Free some space. Writes are refused if it is the disk of the leader.
      - alert: QuorateLag
        expr: quorate_lag_seconds > 10
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is {{ $value | humanizeDuration }} behind"
          action: Its processor or its disk may be too slow.
      - alert: QuorateElections
        expr: changes(quorate_term[15m]) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} saw {{ $value }} elections in a quarter of an hour"
          action: Look for slow disks or a bad network. Between sites, set election_profile = wan.
      - alert: QuorateSlowLog
        expr: >-
          rate(starrocks_fe_journal_write_latency_ms_sum[5m])
          / rate(starrocks_fe_journal_write_latency_ms_count[5m]) > 100
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} needs {{ $value | humanize }} ms to sync its log"
          action: Use a faster disk for meta_dir, or move other programs away from it.
      - alert: QuorateWithoutSnapshot
        expr: starrocks_fe_meta_log_count > 2000000
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} takes no snapshots, so its log grows"
          action: fe.log has the reason.
      - alert: QuorateModuleDefect
        expr: increase(quorate_module_rejected_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: The module failed to run commands on {{ $labels.instance }}
          action: Find the reason with `quorate replay`, and consider ROLLBACK MODULE.
      - alert: QuorateDocumentsFail
        expr: increase(quorate_documents_total{done="failed"}[10m]) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot read or write metadata files of tables"
          action: Look at the object store and its keys.
      - alert: QuorateClocks
        expr: abs(quorate_clock_offset_seconds) > 2
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: The clock of {{ $labels.frontend }} differs from the leader's
          action: Synchronise the clocks with NTP. Above 5 s, no frontend can join.
      - alert: QuorateUpgradeUnfinished
        expr: count by (job) (count by (job, version) (quorate_info)) > 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: The frontends of {{ $labels.job }} have run different versions for a day
          action: Install the new version on the others, and restart them one after the other.
      - alert: QuorateUpgradeWaits
        expr: max by (job) (quorate_upgrade_waiting) == 1
        for: 7d
        labels: {severity: warning}
        annotations:
          summary: A level or a catalog has waited for a week in {{ $labels.job }}
          action: Finish the upgrade with `quorate upgrade`.
