aspen_module(kv aspen_base aspen_store aspen_raft nlohmann_json::nlohmann_json LONG_TESTS IndexLimits.Long*)
