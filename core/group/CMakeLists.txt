aspen_module(group aspen_net aspen_raft aspen_journal aspen_kv)
