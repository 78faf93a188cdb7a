# Prometheus alert rules. AspenDown and AspenClusterAbsent expect the scrape job to be named aspen.
# An alert about a whole cluster fires once. It keeps the labels cluster, namespace and job; add any that you route by.
# A named store's queue or job kind is labelled STORE/NAME, and its daemons' alerts have the label store.
groups:
  - name: aspen
    rules:
      - alert: AspenDown
        expr: up{job="aspen"} == 0
        for: 2m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.instance }} does not answer scrapes. Check its process."}
      - alert: AspenClusterAbsent
        expr: >-
          (group by (cluster, namespace, job) (max_over_time(up{job="aspen"}[1d]))
            unless group by (cluster, namespace, job) (up{job="aspen"})) or on (job) absent(up{job="aspen"})
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "No member of the cluster is a scrape target. Check that its pods or machines exist."}
      - alert: AspenNoQuorum
        expr: max by (cluster, namespace, job) (aspen_raft_has_leader) == 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "The cluster has no leader. Run aspen health."}
      - alert: AspenStoreNoQuorum
        expr: max by (cluster, namespace, job, object) (aspen_copies_unavailable_object) > 0
        for: 30s
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.object }} has no quorum. Run aspen health."}
      - alert: AspenStoreNoLeader
        expr: aspen_stores_replicas_leaderless > 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "Named stores on {{ $labels.node_id }} have no leader. Run aspen doctor."}
      - alert: AspenMemberUnreachable
        expr: aspen_raft_member_active == 0
        for: 2m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.member }} does not answer the leader. Start or remove it."}
      - alert: AspenMemberLagging
        expr: aspen_raft_member_lag_entries > 100000
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.member }} is far behind. Check its disk and network."}
      - alert: AspenDataLost
        expr: max by (cluster, namespace, job, object) (aspen_copies_lost_object) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "{{ $labels.object }} is lost. Run aspen doctor."}
      - alert: AspenCopiesLacking
        expr: max by (cluster, namespace, job, object) (aspen_copies_lacking_object) > 0
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.object }} lacks copies. Stop no member, and run aspen doctor."}
      - alert: AspenFrequentElections
        expr: max by (cluster, namespace, job) (changes(aspen_raft_term[15m])) > 5
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The cluster has frequent elections. Run aspen doctor."}
      - alert: AspenDiskTrouble
        expr: aspen_disk_trouble == 1
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "The disk of {{ $labels.node_id }} is full or stalled. Free space or replace it."}
      - alert: AspenLowDiskSpace
        expr: aspen_disk_free_bytes / aspen_disk_size_bytes < 0.2
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.node_id }} has under 20% free space. Enlarge the disk or delete data."}
      - alert: AspenSlowSync
        expr: histogram_quantile(0.99, rate(aspen_disk_sync_seconds_bucket[5m])) > 0.1
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Syncs on {{ $labels.node_id }} take over 100 ms. Move it to a faster disk."}
      - alert: AspenTicketExpiring
        expr: aspen_node_ticket_expiry_timestamp_seconds - time() < 7 * 86400
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "The ticket of {{ $labels.node_id }} expires within a week. Write a new one to its file."}
      - alert: AspenClientTicketExpiring
        expr: min by (cluster, namespace, job, ticket) (aspen_net_client_ticket_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 15m
        labels: {severity: warning}
        annotations: {summary: "A client uses {{ $labels.ticket }}, which expires within a week. Give it a new one."}
      - alert: AspenObjectExpiring
        expr: >-
          min by (cluster, namespace, job, object, store) (aspen_reports_expiry_timestamp_seconds
            or aspen_stores_reports_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.object }} expires within a week. Run aspen doctor."}
      - alert: AspenBackupOverdue
        # The second line is a schedule that has failed before it could read its repository.
        expr: |
          max by (cluster, namespace, job, object) (aspen_reports_since_success_seconds > 2 * aspen_reports_period_seconds
            or (aspen_reports_period_seconds and aspen_reports_problem unless aspen_reports_since_success_seconds))
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.object }} has not succeeded for two periods, or cannot begin. Check its process."}
      - alert: AspenLayerProblem
        expr: max by (cluster, namespace, job, object, store) (aspen_reports_problem or aspen_stores_reports_problem) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.object }} has no server, or another problem. Run aspen doctor."}
      - alert: AspenLimitNear
        expr: max by (cluster, namespace, job, limit) (aspen_limit_used_percent{limit!="disk"}) >= 80
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $value }}% of the limit {{ $labels.limit }} is used. Run aspen doctor."}
      - alert: AspenOldBacklog
        expr: >-
          max by (cluster, namespace, job, queue, kind) (aspen_queues_oldest_age_seconds or aspen_stores_queues_oldest_age_seconds
            or aspen_jobs_oldest_age_seconds or aspen_stores_jobs_oldest_age_seconds) > 3600
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Work in {{ $labels.queue }}{{ $labels.kind }} has waited over an hour. Add workers."}
      - alert: AspenRetentionCutShort
        expr: >-
          min by (cluster, namespace, job, kind) (aspen_jobs_results_kept_seconds or aspen_stores_jobs_results_kept_seconds
            or aspen_large_results_kept_seconds)
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Results of {{ $labels.kind }} go early for lack of space. Run aspen doctor."}
      - alert: AspenMessagesMissed
        expr: rate(aspen_channels_missed_total[5m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Subscribers on {{ $labels.node_id }} keep losing messages. Read faster or publish less."}
      - alert: AspenMessagesGivenUp
        expr: increase(aspen_channels_given_up_total[15m]) > 0
        labels: {severity: warning}
        annotations: {summary: "A queue group on {{ $labels.node_id }} dropped messages after their last attempt. See its log."}
      - alert: AspenFoldStopped
        expr: aspen_folds_failed > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A fold on {{ $labels.node_id }} has stopped. Run aspen doctor."}
      - alert: AspenCallsFailing
        expr: rate(aspen_rpc_calls_failed_total[5m]) / rate(aspen_rpc_calls_started_total[5m]) > 0.05
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Over 5% of the calls from {{ $labels.node_id }} fail. See aspen top."}
      - alert: AspenDeadLetters
        expr: max by (cluster, namespace, job, queue) (aspen_queues_dead > 0 or aspen_stores_queues_dead) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Queue {{ $labels.queue }} has dead letters. Run aspen queue dead."}
      - alert: AspenJobsFailed
        expr: max by (cluster, namespace, job, kind) (aspen_jobs_failed_retained > 0 or aspen_stores_jobs_failed_retained) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Jobs of kind {{ $labels.kind }} have failed. See aspen job list; retry or purge them."}
      - alert: AspenWorkflowsPaused
        expr: max by (cluster, namespace, job, kind) (aspen_jobs_paused_runs or aspen_stores_jobs_paused_runs) > 0
        for: 5m
        labels: {severity: critical}
        annotations: {summary: "Runs of the workflow {{ $labels.kind }} are paused until other code comes. Run aspen doctor."}
      - alert: AspenJobsRevoked
        expr: max by (cluster, namespace, job, kind) (aspen_jobs_revoked or aspen_stores_jobs_revoked) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A revocation has cancelled jobs of kind {{ $labels.kind }}. Retry or purge them."}
      - alert: AspenTriggersStopped
        expr: max by (cluster, namespace, job, store) (aspen_triggers_stopped > 0 or aspen_stores_triggers_stopped) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "A revocation has stopped schedules or hooks. Run aspen doctor."}
      - alert: AspenActorDeadLetters
        expr: max by (cluster, namespace, job, store) (aspen_actors_dead > 0 or aspen_stores_actors_dead) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Actors have dead letters. Run aspen doctor."}
      - alert: AspenActorsBlocked
        expr: max by (cluster, namespace, job, store) (aspen_actors_blocked > 0 or aspen_stores_actors_blocked) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Timers or told calls of actors fail, or wait for a host. Run aspen doctor."}
      - alert: AspenJobsWithoutWorker
        expr: max by (cluster, namespace, job, kind) (aspen_jobs_without_worker > 0 or aspen_stores_jobs_without_worker) > 0
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "Jobs of kind {{ $labels.kind }} are ready, but it has no worker. Start one."}
      - alert: AspenDaemonsDown
        expr: >-
          max by (cluster, namespace, job, store) (aspen_daemon_diverged + aspen_daemon_failing + aspen_daemon_fatal
            or aspen_stores_daemon_diverged > 0 or aspen_stores_daemon_failing > 0 or aspen_stores_daemon_fatal) > 0
        for: 1m
        labels: {severity: critical}
        annotations: {summary: "Daemons have diverged, cannot start or killed their hosts. Run aspen doctor."}
      - alert: AspenDaemonsNeedAttention
        expr: >-
          max by (cluster, namespace, job, store) (aspen_daemon_stuck + aspen_daemon_unhosted + aspen_daemon_differed
            or aspen_stores_daemon_stuck > 0 or aspen_stores_daemon_unhosted > 0 or aspen_stores_daemon_differed) > 0
        for: 10m
        labels: {severity: warning}
        annotations: {summary: "Daemons are stuck, lack a host or were replayed differently. Run aspen doctor."}
      - alert: AspenDaemonRestarts
        expr: increase(aspen_fleet_restarts_total[15m]) > 10
        for: 5m
        labels: {severity: warning}
        annotations: {summary: "{{ $labels.node_id }} keeps restarting daemons. Check their exit reasons."}
      - alert: AspenDaemonQuarantine
        expr: max by (cluster, namespace, job, store) (aspen_daemon_quarantining > 0 or aspen_stores_daemon_quarantining) > 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "Daemons keep failed events or outputs. Run aspen doctor, then aspen daemon quarantine."}
      - alert: AspenEventQuarantined
        expr: increase(aspen_daemon_quarantined_total[1h]) > 0
        for: 1m
        labels: {severity: warning}
        annotations: {summary: "An event kept crashing a daemon on {{ $labels.node_id }} and was set aside. Inspect it."}
