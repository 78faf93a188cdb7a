aspen_module(discovery aspen_relay aspen_kv_service PkgConfig::sodium ${CMAKE_DL_LIBS} TEST_LINKS aspen_node
  LONG_TESTS MovesTest.AClientBringsMovedMembersTogether)
aspen_optional_header(aspen_discovery natpmp.h)
aspen_optional_header(aspen_discovery miniupnpc/miniupnpc.h)

# The DHT plug-in. Its source ends in .cpp to stay out of the module.
add_custom_target(aspen_plugins)
pkg_check_modules(torrent QUIET IMPORTED_TARGET libtorrent-rasterbar>=2.0)
if(torrent_FOUND)
  add_library(aspen_dht MODULE dht_plugin.cpp)
  target_link_libraries(aspen_dht PRIVATE aspen_options)
  if(ASPEN_MANYLINUX)
    # Such a wheel may require no library outside it. So libtorrent is loaded if the system has it, like the other
    # optional libraries. auditwheel does not see it, and without it this plug-in fails to load.
    target_compile_options(aspen_dht PRIVATE ${torrent_CFLAGS_OTHER})
    target_link_options(aspen_dht PRIVATE -Wl,--auxiliary=libtorrent-rasterbar.so.2.0)
  else()
    target_link_libraries(aspen_dht PRIVATE PkgConfig::torrent)
  endif()
  # It only passes calls on, and optimising Boost's headers takes long.
  target_compile_options(aspen_dht PRIVATE -O0)
  target_link_options(aspen_dht PRIVATE -Wl,--as-needed $<$<CONFIG:Release>:-Wl,--strip-all>)
  set_target_properties(aspen_dht PROPERTIES CXX_STANDARD 17)
  add_dependencies(aspen_plugins aspen_dht)
endif()
