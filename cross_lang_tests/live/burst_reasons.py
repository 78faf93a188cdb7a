"""Why an operation of capi/api has no row in the table of bursts."""

REASONS = {
    "opens a handle; the data goes through the handle's operations": """
        actor_register bus_open channel_produce daemon_register daemon_subscribe jobs_work model_open model_watch_open
        plugin_load registry_watch_open registry_watch_prefix rpc_serve scope_open scope_open_inner wasm_start_host
    """,
    "carries only names, numbers and settings": """
        actor_delete actor_discard barrier_join barrier_wait blob_configure blob_pin blob_reader_info blob_stat
        blob_unpin
        bus_statistics counter_add counter_delete counter_get counter_set daemon_demonitor daemon_discard
        daemon_follow daemon_retry
        daemon_exits_open daemon_get daemon_group_get daemon_group_resize daemon_group_resume daemon_group_stop
        daemon_link daemon_monitor daemon_replica_group daemon_resume daemon_statistics scope_replica_group
        daemon_supervisor_remove daemon_unlink event_log_configure event_log_cursor_delete
        event_log_cursor_save event_log_delete event_log_get event_log_producer event_log_trim fold_checkpoint_delete
        fold_get group_wait held_info held_release held_wait_lost jobs_cancel jobs_cron_ticks jobs_lookup jobs_pause
        jobs_purge jobs_resume jobs_retry jobs_schedule_remove jobs_terminate jobs_worker_cancel_grace
        jobs_worker_change jobs_worker_configure jobs_worker_confine
        jobs_worker_drain jobs_worker_end jobs_worker_release jobs_worker_renamed jobs_worker_ticket jobs_worker_version
        lock_acquire
        mesh_nat mesh_ping model_query_count plugin_unload queue_delete queue_discard queue_get queue_redrive
        rate_limiter_acquire rate_limiter_try registry_deregister rpc_drain scope_finish semaphore_acquire sequence_next
        sequence_reserve service_drain service_drain_within service_finish subscription_ack subscription_drain
        subscription_nack subscription_statistics wait_revoked worker_drain
    """,
    "carries error messages or notes, which the engine truncates": """
        actor_host_fail daemon_exits_next daemon_host_fail daemon_kill fold_fail jobs_failures jobs_worker_fail
        jobs_worker_fail_traced jobs_worker_progress service_fail service_fail_with_stack service_fail_with_status
        service_decline service_reject worker_fail worker_reject
    """,
    "lists or describes objects, without their data": """
        inspect audit_list belongings blob_list channel_policies daemon_group_list daemon_group_members daemon_list
        event_log_cursors event_log_list health_check health_diagnose health_ready host_list jobs_hooks jobs_kinds
        jobs_list jobs_waits lock_list metrics_samples metrics_text object_list operator_list placement_list queue_list
        revocations rpc_services store_list store_partitions subnet_get_rules subnet_nodes wasm_deployments
    """,
    "an operator's command, which carries no data of programs": """
        blob_collect blob_convert channel_policy_remove channel_policy_set event_log_recover force force_inspect
        force_sign force_submit group_forget host_cordon host_uncordon jobs_hook_remove jobs_hook_set kv_protect
        member_decommission object_remove operator_keygen placement_move revoke revoke_member store_create store_delete
        group_recover member_check store_recover store_set_replicas subnet_set_rules wasm_remove
        event_log_restore store_restore upgrade_finish upgrade_hold upgrade_status clock_correct daemon_rebalance
    """,
    "reads or sets what the node knows of itself and its peers": """
        connection_watch_next connection_watch_open mesh_explain mesh_find mesh_peers mesh_set_capabilities
        mesh_watch_next mesh_watch_open producer_consumers service_caller_prefixes ticket_prefixes
        service_caller_ticket ticket_own_id
    """,
    "changes one row of at most 3 KiB": "health_report health_retire",
    "its data stays in the calling process": "sign",
    "runs in the calling process, where a plug-in uses the other operations as in the row sql_queries": "plugin_call",
    "moves states as the row daemon_states does": """
        daemon_fork_group daemon_hand_over daemon_standby_group host_drain host_drain_wait scope_spawn
        scope_fork_group scope_standby_group
    """,
    "returns recorded steps, which the row workflow_steps loads": "jobs_worker_compensate jobs_worker_unwind",
    "one command of a workflow at a time, with the data that jobs_worker_issue carries": """
        jobs_worker_join jobs_worker_record jobs_worker_sleep jobs_worker_start jobs_worker_step jobs_worker_wait
    """,
    "reads a stream's metadata, which is sent as in the row rpc_replies_with_metadata": "rpc_stream_metadata",
    "jobs_result with a check for deadlock": "jobs_worker_result",
    "a service like that of the row blob_links": "blob_serve_files",
    "stores its module as a blob, and runs it as a job, service or daemon": "wasm_deploy wasm_run",
}
