# Chooses the compilers before project(), unless a toolchain file or -DCMAKE_CXX_COMPILER has.

if(CMAKE_TOOLCHAIN_FILE OR (CMAKE_CXX_COMPILER AND NOT DEFINED ENV{CXX}))
  return()
endif()
if(CMAKE_CXX_COMPILER)
  # CMake reads CXX only in a new build tree.
  get_filename_component(wanted "$ENV{CXX}" PROGRAM PROGRAM_ARGS unused)
  if(CMAKE_CACHEFILE_DIR AND wanted AND NOT wanted STREQUAL CMAKE_CXX_COMPILER)
    message(FATAL_ERROR "aspen: ${CMAKE_BINARY_DIR} uses ${CMAKE_CXX_COMPILER}, but CXX names $ENV{CXX}. "
      "Remove that folder, or unset CXX.")
  endif()
  return()
endif()

execute_process(COMMAND sh ${CMAKE_CURRENT_LIST_DIR}/find-compiler OUTPUT_VARIABLE found ERROR_VARIABLE advice)
if(NOT found MATCHES "^([^\n]+)\n([^\n]+)")
  message(FATAL_ERROR "${advice}")
endif()
set(ENV{CXX} "${CMAKE_MATCH_1}")
set(ENV{CC} "${CMAKE_MATCH_2}")
