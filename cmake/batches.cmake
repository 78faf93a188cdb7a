# Unity batches: the sources of one aspen_batch() are compiled as one translation unit (see unity.cmake).
#
# A new file needs no entry: the unlisted sources of a target form one more batch per folder. Add an entry to split a
# batch that has become slow, or to separate files that define the same file-local name.

aspen_batch(capi backup batch directory housekeeping index info lease machine members node tuple txn watch)
aspen_batch(capi/generated daemon_gen fleet_gen jobs_gen queue_gen scope_gen wasm_gen)
aspen_batch(capi backup_test directory_test housekeeping_test transaction_test txn_test)
aspen_batch(capi capi_test lease_test tuple_test)
aspen_batch(capi index_test machine_test members_test watch_test)
aspen_batch(core/actor link_test mailbox_test supervision_model_test system_test)
aspen_batch(core/actor supervision_test)
aspen_batch(core/backup backup_test)
aspen_batch(core/base assert_test base32_test bytes_test crc32c_test error_test hash_test log_test node_id_test)
aspen_batch(core/base utf8_test wire_test)
aspen_batch(core/crypto grant_test)
aspen_batch(core/crypto key_test ticket_test)
aspen_batch(core/group protocol_test)
aspen_batch(core/journal crash_test directory_test scanner_test)
aspen_batch(core/journal damage_test format_test journal_test)
aspen_batch(core/kv command compaction_policy derived_rows evaluator index_commands indexes key_ranges layout
  range_read read reply snapshot subspace tuple types unfinished_restore watch_hub)
aspen_batch(core/kv codec_test compaction_policy_test extractor_test interval_index_test tuple_test
  watch_hub_model_test watch_hub_test)
aspen_batch(core/kv derived_rows_test index_test lease_clock_test session_test snapshot_scan_test snapshot_test
  transaction_test)
aspen_batch(core/kv draft_test history_test state_machine_test)
aspen_batch(core/kv_service lease_keeper_test router_test watch_protocol_test)
aspen_batch(core/kv_service lease_protocol_test renewal_plan_test watch_cursor_test)
aspen_batch(core/lab cluster_test)
aspen_batch(core/lab replica_rules_test)
aspen_batch(core/lab fault_injector_test group_links_test observed_quorum_test rare_paths_test scenario_test)
aspen_batch(core/lab/exploration cancel_injection explore_channel explore_raft)
aspen_batch(core/lab/exploration explorations explore explore_raft_node explore_region explore_world)
aspen_batch(core/lab/exploration cancel_injection_test explore_kernel_test explore_raft_test explore_test)
aspen_batch(core/lab/oracles committed_changes directory_check history_check kernel_oracles kv_check)
aspen_batch(core/lab/oracles committed_model draft_check kv_replay kv_spans quota_check raft_oracles)
aspen_batch(core/lab/oracles history history_text kv_evidence lease_book linearizability watch_check)
aspen_batch(core/lab/oracles committed_model_test directory_check_test draft_check_test history_check_test
  history_test kernel_oracles_test kv_check_test kv_spans_test lease_book_test linearizability_test quota_check_test
  raft_oracles_test watch_check_test)
aspen_batch(core/lab/workloads backup_drill group_load quota_load scripts)
aspen_batch(core/lab/workloads client history_load index_lab lease_load model_load word_program)
aspen_batch(core/lab/workloads directory_load draft_load visit watch_load)
aspen_batch(core/lab/workloads job_load)
aspen_batch(core/lab/workloads group_load_test index_lab_test watch_test)
aspen_batch(core/lab/world disk_directory_test disk_lane_test disk_model_test disk_test endpoint_contract_test
  host_test network_test stream_contract_test trace_test)
aspen_batch(core/net endpoint_test frame_test hello_test lifecycle_test lossy_test refusal_test speed_test
  udp_socket_test)
aspen_batch(core/node cluster_test data_dir_test directories_test exactly_once_test groups_test hostile_session_test
  hostile_test hostile_watch_test lease_test members_test node_test open_watches_test program_machine_test
  range_eraser_test restore_test)
aspen_batch(core/raft core_test election_test interaction_test lease_test log_record_test log_store_test log_test
  log_writer_test membership_test message_test quorum_test simulation_test steward_test)
aspen_batch(core/raft driver_disk_test driver_snapshot_test driver_test durability_test machine_test
  unfinished_snapshots_test)
aspen_batch(core/rt all_test blocking_test budget_test cancel_reason_test channel_test combinator_test env_test
  event_test frame_cache_test hedge_test join_test loop_test mutex_test notify_test observer_test oneshot_test
  policy_test quorum_test quota_test ref_test region_test retry_test semaphore_test spinner_test task_test
  timeout_test timer_wheel_test)
aspen_batch(core/rt allocation_test callback_test cancel_injection_test cancel_test circuit_breaker_test cleanup_test
  cx_test executor_test hand_over_test list_test obligation_test once_test outcome_test race_test rate_limit_test
  ring_test wait_queue_test watchdog_test)
aspen_batch(core/store disk_space_test rocksdb_test tree_test)
aspen_batch(core/store gaps_test row_cache_test store_test)
aspen_batch(cross_lang_tests fixture lease_forms protocol_fixtures_test tuple_fixtures_test)
aspen_batch(cross_lang_tests fixtures_test watch_forms)
aspen_batch(cross_lang_tests protocol_forms)
aspen_batch(tools/commands backup bench_watch dir kv kv_range quota ticket job job_triggers job_worker)
aspen_batch(tools/commands bench index lease member node serve status txn up version watch)
aspen_batch(tools/support histogram local_cluster signals temp_dir watch_load)
aspen_batch(tools/tests bytes_text_test histogram_test)
