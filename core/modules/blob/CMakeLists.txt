aspen_module(blob aspen_fitness aspen_rpc aspen_reports aspen_channel aspen_journal aspen_kv_service aspen_blake3 nlohmann_json::nlohmann_json
  TEST_LINKS aspen_node)
