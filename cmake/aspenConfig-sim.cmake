# Included by aspenConfig.cmake. It is a file of its own, because packages have the simulation library as an extra.
add_library(aspen::sim SHARED IMPORTED)
set_target_properties(aspen::sim PROPERTIES
  IMPORTED_LOCATION "${CMAKE_CURRENT_LIST_DIR}/../../libaspen_sim.so.0"
  INTERFACE_INCLUDE_DIRECTORIES "${CMAKE_CURRENT_LIST_DIR}/../../../include")
