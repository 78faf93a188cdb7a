# For `promtool test rules`: every series is healthy for 20 minutes and then goes wrong.
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series:
      - {series: 'aspen_channels_missed_total', values: '0x20 0+9x20'}
      - {series: 'aspen_copies_lacking_object{object="log orders"}', values: '_x21 1x20'}
      - {series: 'aspen_copies_lost_object{object="group 7"}', values: '_x21 1x20'}
      - {series: 'aspen_copies_unavailable_object{object="store shop"}', values: '_x21 1x20'}
      - {series: 'aspen_daemon_diverged', values: '0x20 1x20'}
      - {series: 'aspen_daemon_failing', values: '0x41'}
      - {series: 'aspen_daemon_fatal', values: '0x41'}
      - {series: 'aspen_daemon_stuck', values: '0x20 1x20'}
      - {series: 'aspen_daemon_unhosted', values: '0x41'}
      - {series: 'aspen_daemon_differed', values: '0x41'}
      - {series: 'aspen_daemon_quarantined_total', values: '0x20 1x20'}
      - {series: 'aspen_daemon_quarantining', values: '0x20 1x20'}
      - {series: 'aspen_fleet_restarts_total', values: '0x20 0+3x20'}
      - {series: 'aspen_disk_free_bytes', values: '50x20 10x20'}
      - {series: 'aspen_disk_size_bytes', values: '100x41'}
      - {series: 'aspen_disk_sync_seconds_bucket{le="+Inf"}', values: '0+9x41'}
      - {series: 'aspen_disk_sync_seconds_bucket{le="0.001"}', values: '0+9x20 180x20'}
      - {series: 'aspen_disk_sync_seconds_bucket{le="0.256"}', values: '0+9x41'}
      - {series: 'aspen_disk_trouble', values: '0x20 1x20'}
      - {series: 'aspen_jobs_failed_retained', values: '0x20 1x20'}
      - {series: 'aspen_jobs_without_worker', values: '0x20 1x20'}
      - {series: 'aspen_jobs_oldest_age_seconds', values: '5x20 4000x20'}
      - {series: 'aspen_jobs_results_kept_seconds', values: '_x21 600x20'}
      - {series: 'aspen_limit_used_percent{limit="leases"}', values: '79x20 80x20'}
      - {series: 'aspen_net_client_ticket_expiry_timestamp_seconds', values: '606100x41'}
      - {series: 'aspen_reports_expiry_timestamp_seconds', values: '606100x41'}
      - {series: 'aspen_reports_problem', values: '_x21 1x20'}
      - {series: 'aspen_reports_period_seconds', values: '600x41'}
      - {series: 'aspen_reports_since_success_seconds', values: '0+60x41'}
      - {series: 'aspen_node_ticket_expiry_timestamp_seconds', values: '606100x41'}
      - {series: 'aspen_queues_dead', values: '0x20 1x20'}
      - {series: 'aspen_raft_has_leader', values: '1x20 0x20'}
      - {series: 'aspen_raft_member_active', values: '1x20 0x20'}
      - {series: 'aspen_raft_member_lag_entries', values: '50x20 200000x20'}
      - {series: 'aspen_raft_term', values: '1x20 2+1x20'}
      - {series: 'aspen_rpc_calls_failed_total', values: '0+1x20 20+9x20'}
      - {series: 'aspen_rpc_calls_started_total', values: '0+100x41'}
      - {series: 'aspen_stores_replicas_leaderless', values: '0x20 1x20'}
      - {series: 'up{job="aspen",instance="a"}', values: '1x20 0x20'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 40m, exp_samples: [{labels: '{}', value: 30}]}
  # Work of actors and of revoked tickets is kept.
  - interval: 1m
    input_series:
      - {series: 'up{job="aspen"}', values: '1x41'}
      - {series: 'aspen_actors_dead', values: '0x20 1x20'}
      - {series: 'aspen_stores_actors_blocked{store="a"}', values: '_x21 1x20'}
      - {series: 'aspen_jobs_revoked{kind="mail"}', values: '_x21 1x20'}
      - {series: 'aspen_triggers_stopped', values: '0x20 1x20'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 40m, exp_samples: [{labels: '{}', value: 4}]}
  # One schedule of backups cannot begin. Another has failed once, and a third is making its first backup.
  - interval: 1m
    input_series:
      - {series: 'up{job="aspen"}', values: '1x20'}
      - {series: 'aspen_reports_period_seconds{object="backups/a"}', values: '3600x20'}
      - {series: 'aspen_reports_problem{object="backups/a"}', values: '1x20'}
      - {series: 'aspen_reports_period_seconds{object="backups/b"}', values: '3600x20'}
      - {series: 'aspen_reports_problem{object="backups/b"}', values: '1x20'}
      - {series: 'aspen_reports_since_success_seconds{object="backups/b"}', values: '3600+60x20'}
      - {series: 'aspen_reports_period_seconds{object="backups/c"}', values: '3600x20'}
      - {series: 'aspen_reports_since_success_seconds{object="backups/c"}', values: '0+60x20'}
    promql_expr_test:
      - expr: 'count by (object) (ALERTS{alertname="AspenBackupOverdue", alertstate="firing"})'
        eval_time: 10m
        exp_samples: [{labels: '{object="backups/a"}', value: 1}]
  # Only named stores go wrong, each in one way.
  - interval: 1m
    input_series:
      - {series: 'up{job="aspen"}', values: '1x41'}
      - {series: 'aspen_copies_unavailable_object{object="store a"}', values: '_x21 1x20'}
      - {series: 'aspen_daemon_diverged', values: '0x41'}
      - {series: 'aspen_daemon_failing', values: '0x41'}
      - {series: 'aspen_daemon_fatal', values: '0x41'}
      - {series: 'aspen_queues_dead{queue="b/mail"}', values: '0x41'}
      - {series: 'aspen_stores_queues_dead{queue="b/mail"}', values: '0x20 1x20'}
      - {series: 'aspen_stores_jobs_failed_retained{kind="c/resize"}', values: '0x20 1x20'}
      - {series: 'aspen_stores_jobs_without_worker{kind="d/resize"}', values: '0x20 1x20'}
      - {series: 'aspen_stores_daemon_diverged{store="(all others)"}', values: '0x41'}
      - {series: 'aspen_stores_daemon_diverged{store="e"}', values: '_x21 1x20'}
      - {series: 'aspen_stores_daemon_failing{store="f"}', values: '_x21 1x20'}
      - {series: 'aspen_stores_daemon_fatal{store="(all others)"}', values: '0x20 1x20'}
      - {series: 'aspen_stores_daemon_stuck{store="g"}', values: '_x21 1x20'}
      - {series: 'aspen_stores_daemon_unhosted{store="h"}', values: '_x21 1x20'}
      - {series: 'aspen_stores_daemon_differed{store="i"}', values: '_x21 1x20'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}
      - expr: 'count(ALERTS{alertname="AspenStoreNoQuorum", alertstate="firing", severity="critical"})'
        eval_time: 22m
        exp_samples: [{labels: '{}', value: 1}]
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 40m, exp_samples: [{labels: '{}', value: 10}]}
  # One cluster of two vanishes, and then the other.
  - interval: 1m
    input_series:
      - {series: 'up{job="aspen",namespace="a",pod="aspen-0"}', values: '1x10 stale'}
      - {series: 'up{job="aspen",namespace="a",pod="aspen-1"}', values: '1x20 stale'}
      - {series: 'up{job="aspen",namespace="b",pod="aspen-0"}', values: '1x40 stale'}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}
      - expr: 'count by (alertname, namespace) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples: [{labels: '{alertname="AspenClusterAbsent", namespace="a"}', value: 1}]
      - {expr: 'count(ALERTS{alertstate="firing"})', eval_time: 50m, exp_samples: [{labels: '{}', value: 2}]}
  # No member was ever scraped.
  - interval: 1m
    input_series: []
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples: [{labels: '{alertname="AspenClusterAbsent"}', value: 1}]
  # Several pods report the same faults.
  - interval: 1m
    input_series:
      - {series: 'up{job="aspen"}', values: '1x20'}
      - {series: 'aspen_raft_has_leader{pod="aspen-0",node="x"}', values: '0x20'}
      - {series: 'aspen_raft_has_leader{pod="aspen-1",node="y"}', values: '0x20'}
      - {series: 'aspen_copies_lost_object{object="log a",pod="aspen-0",node="x"}', values: '1x20'}
      - {series: 'aspen_copies_lost_object{object="log a",pod="aspen-1",node="y"}', values: '1x20'}
      - {series: 'aspen_copies_lost_object{object="log b",pod="aspen-1",node="y"}', values: '1x20'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="AspenNoQuorum"}', value: 1}
          - {labels: '{alertname="AspenDataLost"}', value: 2}
