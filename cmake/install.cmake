# What `cmake --install` installs. The files find each other by relative paths, so the tree can be moved.

include(CMakePackageConfigHelpers)

install(TARGETS aspen EXPORT aspen LIBRARY DESTINATION lib INCLUDES DESTINATION include)
install(TARGETS aspen_sim_library LIBRARY DESTINATION lib OPTIONAL)
install(FILES cmake/aspenConfig-sim.cmake DESTINATION lib/cmake/aspen)
if(TARGET aspen_dht)
  install(TARGETS aspen_dht LIBRARY DESTINATION lib OPTIONAL)
endif()
install(FILES capi/include/aspen.h capi/include/aspen.hpp capi/include/aspen_guest.h capi/include/aspen_plugin.h
  capi/include/aspen_sim.h DESTINATION include)
install(DIRECTORY capi/include/aspen DESTINATION include)
install(FILES cmake/tsan.supp DESTINATION share/aspen)
install(FILES LICENSE DESTINATION share/doc/aspen)
if(TARGET aspen_command)
  install(TARGETS aspen_command RUNTIME DESTINATION bin)
endif()

install(EXPORT aspen NAMESPACE aspen:: FILE aspenConfig.cmake DESTINATION lib/cmake/aspen)
write_basic_package_version_file(aspenConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${PROJECT_BINARY_DIR}/aspenConfigVersion.cmake DESTINATION lib/cmake/aspen)

foreach(package aspen aspen-sim)
  string(REPLACE "-" "_" library ${package})
  configure_file(cmake/aspen.pc.in ${package}.pc @ONLY)
  install(FILES ${PROJECT_BINARY_DIR}/${package}.pc DESTINATION lib/pkgconfig)
endforeach()
