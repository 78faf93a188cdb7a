aspen_module(wasm aspen_jobs aspen_daemon aspen_eventlog aspen_actor aspen_plugin ${CMAKE_DL_LIBS})
