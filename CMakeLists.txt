cmake_minimum_required(VERSION 3.25)
project(aspen VERSION 0.2.0 LANGUAGES C CXX)

# GCC 12 miscompiles coroutines (awaits in conditions hang, temporaries are destroyed twice).
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 13)
  message(FATAL_ERROR "aspen: GCC ${CMAKE_CXX_COMPILER_VERSION} miscompiles coroutines; use clang++-19, or GCC 13 or newer.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_C_STANDARD 99)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)
set(CMAKE_CXX_VISIBILITY_PRESET hidden)
set(CMAKE_VISIBILITY_INLINES_HIDDEN ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
set(CMAKE_LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)
set(CMAKE_ARCHIVE_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/lib)
if(NOT CMAKE_BUILD_TYPE)
  set(CMAKE_BUILD_TYPE Release)
endif()

option(ASPEN_TESTS "build the C and C++ tests" ON)
option(ASPEN_TOOLS "build the aspen command, the examples and the benchmarks" ON)
option(ASPEN_EXAMPLES "with ASPEN_TOOLS, build the examples and the benchmarks too" ON)
option(ASPEN_MUTANTS "build with the planted bugs of scripts/mutants.txt, one of which ASPEN_MUTANT activates" OFF)
set(ASPEN_SANITIZE "" CACHE STRING "sanitizers, as -fsanitize takes them")

find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_C_COMPILER_LAUNCHER ${CCACHE})
  # Depend mode saves a run of the preprocessor for every file that is not cached.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_DEPEND=1
    CCACHE_SLOPPINESS=pch_defines,time_macros ${CCACHE})
endif()

include(cmake/aspen.cmake)
include(cmake/blake3.cmake)
include(cmake/release.cmake)

foreach(folder base rt actor crypto net store journal raft kv module group kv_service backup modules node lab)
  add_subdirectory(core/${folder})
endforeach()
set(ASPEN_TEST_PLUGINS ${CMAKE_BINARY_DIR}/plugins)  # of tests and examples; the layers go beside libaspen
add_subdirectory(capi)
add_subdirectory(layers)
if(ASPEN_TESTS)
  add_subdirectory(cross_lang_tests)
  add_subdirectory(scripts)
endif()
if(ASPEN_TOOLS OR ASPEN_SANITIZE MATCHES "fuzzer")
  add_subdirectory(tools)
endif()
if(ASPEN_TOOLS AND ASPEN_EXAMPLES)
  add_subdirectory(bench)
  add_subdirectory(examples)
  add_subdirectory(torture)
  # What `make build` makes: everything but the tests.
  add_custom_target(product DEPENDS
    aspen aspen_plugins aspen_command aspen_sim bench_fdatasync bench_round_trip bench_leader_reads mesh_sim rpc_load wasm_start example_c example_cpp)
endif()
include(cmake/install.cmake)
