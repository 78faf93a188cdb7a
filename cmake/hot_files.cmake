# The code that runs for every request, message or packet. Only it is optimised fully (see compile_time.cmake).

# Libraries that are hot as a whole.
set(ASPEN_HOT base group journal kv module net raft rpc rt store lab_world)
list(TRANSFORM ASPEN_HOT PREPEND aspen_)

# The hot files of other libraries. Those of one library are one batch.
aspen_hot(capi cq kv kv_call op calls/arguments calls/module_call calls/origin calls/publish_buffer calls/same_store
  generated/actors_gen generated/channel_gen generated/rpc_gen)
aspen_hot(core/kv_service authorization cold_reads member_router member_streams read_queue replica request_streams
  router service step_service system_client watch_client watch_cursor watch_protocol watch_service write_sessions)
aspen_hot(core/modules/channel channels inbox ledger outbox pattern payload publisher router router_groups
  router_outputs sender stamps subscriber subscriber_links)
aspen_hot(core/modules/daemon history inbox instance_events links outbox processor processor_events sender sender_table
  work_queue)
aspen_hot(core/modules/daemon/actors activation activation_commit actor_archive actor_caller actor_host actor_row
  actor_storage actors)
aspen_hot(core/modules/eventlog links machine pages protocol replica_requests state storage writer)
aspen_hot(core/modules/jobs/board board flow_table lifecycle protocol rows rules runs submissions tables workers)
aspen_hot(core/modules/jobs/runs open_commands ordered_run run run_log turn_order turns)
aspen_hot(core/modules/mesh catalog peer_index predicate term)
aspen_hot(core/modules/queue backlog pipeline protocol rows rules)
aspen_hot(core/node engine_thread lifetime node store_door)
