# Every folder here that has a CMakeLists.txt is a layer (docs/guides/plugins.md).
include(${CMAKE_SOURCE_DIR}/cmake/layer.cmake)
aspen_layer_support()

file(GLOB lists CONFIGURE_DEPENDS */CMakeLists.txt)
foreach(list ${lists})
  cmake_path(GET list PARENT_PATH folder)
  add_subdirectory(${folder})
endforeach()
