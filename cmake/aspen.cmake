# What every folder of the engine needs: warnings, sanitizers, third-party libraries, and target helpers.

include(${CMAKE_CURRENT_LIST_DIR}/unity.cmake)

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(fmt REQUIRED)
find_package(RocksDB REQUIRED)
find_package(nlohmann_json REQUIRED)
pkg_check_modules(sodium REQUIRED IMPORTED_TARGET libsodium)
pkg_check_modules(quic REQUIRED IMPORTED_TARGET libngtcp2 libngtcp2_crypto_gnutls gnutls)

add_library(aspen_options INTERFACE)
target_include_directories(aspen_options INTERFACE ${CMAKE_SOURCE_DIR})
target_compile_options(aspen_options INTERFACE -Wall -Wextra -Werror)
# Every user of a precompiled header needs the definitions it was compiled with.
target_compile_definitions(aspen_options INTERFACE $<TARGET_PROPERTY:fmt::fmt,INTERFACE_COMPILE_DEFINITIONS>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  # Designated initializers name what differs from a struct's defaults.
  target_compile_options(aspen_options INTERFACE $<$<COMPILE_LANGUAGE:CXX>:-Wno-missing-designated-field-initializers>)
endif()
if(ASPEN_MUTANTS)
  target_compile_definitions(aspen_options INTERFACE ASPEN_MUTANTS)
endif()
if(ASPEN_SANITIZE)
  target_compile_options(aspen_options INTERFACE
    -fsanitize=${ASPEN_SANITIZE} -fno-sanitize-recover=all -fno-omit-frame-pointer)
  target_link_options(aspen_options INTERFACE -fsanitize=${ASPEN_SANITIZE})
endif()
target_link_options(aspen_options INTERFACE -fuse-ld=lld)

if(ASPEN_TESTS)
  enable_testing()
  include(GoogleTest)
  find_package(GTest REQUIRED)
  # Machines differ by three times. A sanitizer makes the simulations five times slower.
  set(ASPEN_TEST_SECONDS_MAX 600)
  if(ASPEN_SANITIZE)
    math(EXPR ASPEN_TEST_SECONDS_MAX "5 * ${ASPEN_TEST_SECONDS_MAX}")
  endif()
endif()

# aspen_pch(NAME HEADER...): a precompiled header that many targets share. It may hold a header of this repository only
# if nearly all its users include that anyway, because an edit recompiles them all.
function(aspen_pch name)
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${name}.cc)
  target_link_libraries(${name} PRIVATE aspen_options)
  target_precompile_headers(${name} PRIVATE <fmt/format.h> <algorithm> <chrono> <coroutine> <deque> <expected>
    <functional> <map> <memory> <mutex> <optional> <set> <span> <thread> <variant> <vector> ${ARGN})
  target_compile_options(${name} PRIVATE "SHELL:-Xclang -fno-pch-timestamp")  # lets ccache reuse it
endfunction()

if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  aspen_pch(aspen_engine_pch)
  aspen_pch(aspen_node_pch <core/node/engine.h>)
  aspen_pch(aspen_tools_pch <CLI/CLI.hpp> <nlohmann/json.hpp>)
  if(ASPEN_TESTS)
    set(test_headers <gmock/gmock.h> <filesystem> <fstream> <random>)
    aspen_pch(aspen_test_pch ${test_headers})
    aspen_pch(aspen_node_test_pch ${test_headers} <core/node/engine.h> <nlohmann/json.hpp>)
    foreach(pch aspen_test_pch aspen_node_test_pch)
      target_link_libraries(${pch} PRIVATE GTest::gmock)
      target_compile_options(${pch} PRIVATE $<$<CONFIG:Release>:-O0>)
    endforeach()
  endif()
endif()

function(aspen_use_pch target pch)
  if(TARGET ${pch})
    target_precompile_headers(${target} REUSE_FROM ${pch})
    target_compile_options(${target} PRIVATE -fPIC)  # must match the header; programs default to -fPIE
  endif()
endfunction()

# aspen_engine_options(TARGET [PCH]): batches and a precompiled header, for optimised C++ code.
function(aspen_engine_options target)
  list(APPEND ARGN aspen_engine_pch)
  list(GET ARGN 0 pch)
  aspen_unity(${target})
  aspen_use_pch(${target} ${pch})
endfunction()

# aspen_test_options(TARGET [PCH]): the same for test code, which runs once and so is not optimised. The libraries under
# test are built as they are shipped.
function(aspen_test_options target)
  list(APPEND ARGN aspen_test_pch)
  list(GET ARGN 0 pch)
  aspen_unity(${target})
  aspen_use_pch(${target} ${pch})
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O0>)
endfunction()

if(ASPEN_TESTS)
  add_library(aspen_fuzz_replay OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_LIST_DIR}/fuzz_replay.cc)
  target_link_libraries(aspen_fuzz_replay PRIVATE aspen_options)
  aspen_test_options(aspen_fuzz_replay)
endif()

# aspen_long_test(NAME COMMAND...): a test of `make test-long`. ctest skips it unless given `--build-config long`.
function(aspen_long_test name)
  add_test(NAME ${name} CONFIGURATIONS long COMMAND ${ARGN})
  set_tests_properties(${name} PROPERTIES LABELS long TIMEOUT 3600 RUN_SERIAL ON)
endfunction()

# aspen_fuzzer(X_fuzz.cc LIBRARY): a fuzz target, and the test that replays corpus/X beside that file.
# The test fails without inputs; scripts/fuzz starts from the same ones.
function(aspen_fuzzer source library)
  get_filename_component(fuzzer ${source} NAME_WE)
  string(REGEX REPLACE "_fuzz$" "" decoder ${fuzzer})
  add_executable(${fuzzer} ${source})
  target_link_libraries(${fuzzer} PRIVATE ${library})
  aspen_test_options(${fuzzer})
  if(ASPEN_SANITIZE MATCHES "fuzzer")
    target_link_options(${fuzzer} PRIVATE -fsanitize=fuzzer)
  else()
    target_link_libraries(${fuzzer} PRIVATE aspen_fuzz_replay)
  endif()
  get_filename_component(corpus ${source}/../corpus/${decoder} ABSOLUTE)
  add_test(NAME ${fuzzer} COMMAND ${fuzzer} -runs=0 ${corpus})
endfunction()

# aspen_module(NAME LINKS...): the folder's *.cc as library aspen_NAME, its *_test.cc as NAME_test, each
# X_fuzz.cc as X_fuzz. `LINKS` are the modules below it and the third-party libraries it uses. Options:
#   TEST_LINKS LIBRARY...  linked by NAME_test and the fuzz targets only, such as aspen_node for tests that start whole nodes
#   LONG_TESTS FILTER      a GoogleTest filter: these cases run in `make test-long` instead of `make test`
#   OPTIMIZE_TESTS         compiles NAME_test like the library
#
# Under the fuzz preset X_fuzz is a libFuzzer program (`make fuzz` runs it); otherwise it reads the committed
# inputs of corpus/X once. Either way that reading is a test, so that no finding comes back.
function(aspen_module name)
  cmake_parse_arguments(PARSE_ARGV 1 arg OPTIMIZE_TESTS LONG_TESTS TEST_LINKS)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
  file(GLOB_RECURSE tests CONFIGURE_DEPENDS *_test.cc)
  file(GLOB_RECURSE benches CONFIGURE_DEPENDS *_bench.cc)
  file(GLOB_RECURSE fuzzers CONFIGURE_DEPENDS *_fuzz.cc)
  list(REMOVE_ITEM sources ${tests} ${benches} ${fuzzers})
  add_library(aspen_${name} STATIC ${sources})
  target_link_libraries(aspen_${name} PUBLIC aspen_options ${arg_UNPARSED_ARGUMENTS})
  if(name STREQUAL "node" OR aspen_node IN_LIST arg_UNPARSED_ARGUMENTS)
    set(pch aspen_node_pch)
  else()
    set(pch aspen_engine_pch)
  endif()
  aspen_engine_options(aspen_${name} ${pch})
  if(ASPEN_TESTS AND tests)
    add_executable(${name}_test ${tests})
    target_link_libraries(${name}_test PRIVATE aspen_${name} ${arg_TEST_LINKS} GTest::gtest GTest::gmock GTest::gtest_main)
    if(arg_OPTIMIZE_TESTS)
      aspen_engine_options(${name}_test ${pch})
    elseif(pch STREQUAL "aspen_node_pch" OR aspen_node IN_LIST arg_TEST_LINKS)
      aspen_test_options(${name}_test aspen_node_test_pch)
    else()
      aspen_test_options(${name}_test)
    endif()
    target_compile_definitions(${name}_test PRIVATE ASPEN_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
    add_test(NAME ${name} COMMAND ${name}_test --gtest_brief=1 --gtest_filter=-${arg_LONG_TESTS})
    if(arg_LONG_TESTS)
      aspen_long_test(${name}_long ${name}_test --gtest_brief=1 --gtest_filter=${arg_LONG_TESTS})
    endif()
    set_tests_properties(${name} PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})
  endif()
  if(ASPEN_TESTS)
    foreach(source ${fuzzers})
      aspen_fuzzer(${source} "aspen_${name};${arg_TEST_LINKS}")
    endforeach()
  endif()
endfunction()
