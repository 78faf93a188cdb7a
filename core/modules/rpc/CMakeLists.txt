aspen_module(rpc aspen_mesh aspen_revocation nlohmann_json::nlohmann_json TEST_LINKS aspen_node)
