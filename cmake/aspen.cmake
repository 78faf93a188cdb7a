# What every folder of the engine needs: warnings, sanitizers, third-party libraries, and one function.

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

# aspen_test_options(TARGET): half of a build is the tests, which run once; so their own code is not optimised, and what
# all of them include is read once for a program. The libraries they test are built as they are shipped.
function(aspen_test_options target)
  target_compile_options(${target} PRIVATE $<$<CONFIG:Release>:-O0>)
  if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    target_precompile_headers(${target} PRIVATE
      <gmock/gmock.h> <fmt/format.h> <chrono> <coroutine> <deque> <expected> <filesystem> <fstream> <random> <thread>)
    # What ccache needs to keep objects made with precompiled headers.
    target_compile_options(${target} PRIVATE "SHELL:-Xclang -fno-pch-timestamp")
  endif()
endfunction()

# aspen_module(NAME LINKS...): the folder's *.cc as library aspen_NAME, its *_test.cc as NAME_test, each
# X_fuzz.cc as X_fuzz. `LINKS` are the modules below it and the third-party libraries it uses.
#
# Under the fuzz preset X_fuzz is a libFuzzer program (`make fuzz` runs it); otherwise it reads the committed
# inputs of corpus/X once. Either way that reading is a test, so that no finding comes back.
function(aspen_module name)
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS *.cc)
  file(GLOB_RECURSE tests CONFIGURE_DEPENDS *_test.cc)
  file(GLOB_RECURSE benches CONFIGURE_DEPENDS *_bench.cc)
  file(GLOB_RECURSE fuzzers CONFIGURE_DEPENDS *_fuzz.cc)
  list(REMOVE_ITEM sources ${tests} ${benches} ${fuzzers})
  add_library(aspen_${name} STATIC ${sources})
  target_link_libraries(aspen_${name} PUBLIC aspen_options ${ARGN})
  if(ASPEN_TESTS AND tests)
    add_executable(${name}_test ${tests})
    target_link_libraries(${name}_test PRIVATE aspen_${name} GTest::gtest GTest::gmock GTest::gtest_main)
    aspen_test_options(${name}_test)
    target_compile_definitions(${name}_test PRIVATE ASPEN_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
    add_test(NAME ${name} COMMAND ${name}_test --gtest_brief=1)
    set_tests_properties(${name} PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})
  endif()
  if(ASPEN_TESTS)
    foreach(source ${fuzzers})
      get_filename_component(fuzzer ${source} NAME_WE)
      string(REGEX REPLACE "_fuzz$" "" decoder ${fuzzer})
      add_executable(${fuzzer} ${source})
      target_link_libraries(${fuzzer} PRIVATE aspen_${name})
      if(ASPEN_SANITIZE MATCHES "fuzzer")
        target_link_options(${fuzzer} PRIVATE -fsanitize=fuzzer)
      else()
        target_sources(${fuzzer} PRIVATE ${CMAKE_SOURCE_DIR}/cmake/fuzz_replay.cc)
      endif()
      add_test(NAME ${fuzzer} COMMAND ${fuzzer} -runs=0 ${CMAKE_CURRENT_SOURCE_DIR}/corpus/${decoder})
    endforeach()
  endif()
endfunction()
