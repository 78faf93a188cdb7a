# Each folder here is a capability. aspen_modules is all of them, with the list of their descriptors.
add_library(aspen_modules STATIC list.cc)
aspen_engine_options(aspen_modules)
file(GLOB folders CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} */CMakeLists.txt)
list(TRANSFORM folders REPLACE /CMakeLists.txt "")
foreach(folder ${folders})
  add_subdirectory(${folder})
  target_link_libraries(aspen_modules PUBLIC aspen_${folder})
endforeach()
