aspen_module(node aspen_backup aspen_discovery aspen_blob aspen_eventlog aspen_projection aspen_revocation aspen_mesh aspen_relay aspen_bus aspen_monitor aspen_rpc aspen_coord aspen_jobs aspen_wasm aspen_plugin aspen_channel aspen_daemon aspen_admin)
if(ASPEN_TESTS)
  # The longest test by far, so it starts first.
  set_tests_properties(node PROPERTIES COST 200)
endif()
