# Groups reach other members through the router of core/kv_service.
aspen_module(group aspen_net aspen_raft aspen_journal aspen_kv aspen_kv_service)
