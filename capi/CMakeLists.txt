# libaspen.so: the engine behind aspen.h. Only aspen_* is exported.
set(exports ${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
file(GLOB sources CONFIGURE_DEPENDS *.cc calls/*.cc generated/*.cc process/*.cc)
file(GLOB tests CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *_test.cc tests/*_test.cc)
list(FILTER sources EXCLUDE REGEX "/(test_[^/]*|[^/]*_test[._][^/]*)$")
add_library(aspen_capi STATIC ${sources})
target_link_libraries(aspen_capi PUBLIC aspen_options aspen_node nlohmann_json::nlohmann_json)
aspen_engine_options(aspen_capi aspen_service_pch)
file(CONFIGURE OUTPUT empty.cc CONTENT "")  # CMake wants a source, but all code comes from archives

function(aspen_shared name)
  add_library(${name} SHARED ${CMAKE_BINARY_DIR}/capi/empty.cc)
  target_link_libraries(${name} PRIVATE aspen_capi aspen_options)
  aspen_link_fastest_first(${name})
  target_include_directories(${name} PUBLIC $<BUILD_INTERFACE:${CMAKE_CURRENT_FUNCTION_LIST_DIR}/include>)
  target_link_options(${name} PRIVATE -Wl,--version-script=${exports} -Wl,--gc-sections ${ARGN})
  target_link_options(${name} PRIVATE -Wl,-z,nodelete)  # its exit handler must outlive dlclose
  if(NOT ASPEN_SANITIZE)
    target_link_options(${name} PRIVATE -Wl,--no-undefined)
  endif()
  set_target_properties(${name} PROPERTIES LINK_DEPENDS ${exports})
endfunction()

aspen_shared(aspen $<$<CONFIG:Release>:-Wl,--strip-all>)
# The soname changes only if the ABI breaks, which scripts/abi prevents.
set_target_properties(aspen PROPERTIES SOVERSION 0 VERSION ${PROJECT_VERSION})
add_subdirectory(simulation)

if(ASPEN_TESTS)
  # The header alone, as the oldest C and the C++ its users have; the asserted sizes are in the C one.
  add_executable(capi_header_test header_test.c header_test_cxx.cc)
  target_include_directories(capi_header_test PRIVATE include)
  target_compile_options(capi_header_test PRIVATE -Wall -Wextra -Werror -pedantic)
  set_target_properties(capi_header_test PROPERTIES C_STANDARD 99 CXX_STANDARD 20)
  add_test(NAME capi_header COMMAND capi_header_test)

  add_custom_target(aspen_test_plugins)
  foreach(name probe entryless future newer)
    add_library(test_plugin_${name} MODULE tests/test_plugin.c)
    target_link_libraries(test_plugin_${name} PRIVATE aspen aspen_options)
    target_compile_definitions(test_plugin_${name} PRIVATE NAME="${name}" FAULT_${name})
    # No search path for libaspen: they must bind to the one that is loaded.
    set_target_properties(test_plugin_${name} PROPERTIES
      PREFIX "" OUTPUT_NAME aspen-${name} LIBRARY_OUTPUT_DIRECTORY ${ASPEN_TEST_PLUGINS} SKIP_BUILD_RPATH ON)
    add_dependencies(aspen_test_plugins test_plugin_${name})
  endforeach()

  add_executable(capi_c_test capi_test.c)
  target_link_libraries(capi_c_test PRIVATE aspen aspen_options aspen_default_signals Threads::Threads)
  if(ASPEN_SANITIZE)  # a C program links no C++ runtime, but the sanitizers' C++ parts live in the executable
    set_target_properties(capi_c_test PROPERTIES LINKER_LANGUAGE CXX)
  endif()
  add_test(NAME capi_c COMMAND capi_c_test ${CMAKE_CURRENT_BINARY_DIR}/capi_c_test.data)

  if(NOT ASPEN_SANITIZE)  # sanitizers do not support new threads after a fork
    add_executable(capi_fork_test tests/fork_test.c)
    target_link_libraries(capi_fork_test PRIVATE aspen aspen_options aspen_default_signals)
    add_test(NAME capi_fork COMMAND capi_fork_test)
    add_executable(capi_host_test tests/host_test.cpp)
    target_link_libraries(capi_host_test PRIVATE aspen aspen_options aspen_default_signals GTest::gtest_main)
    target_compile_options(capi_host_test PRIVATE -O0)
    set_target_properties(capi_host_test PROPERTIES ENABLE_EXPORTS ON)  # it replaces pthread_create
    add_test(NAME capi_host COMMAND capi_host_test --gtest_brief=1)
  endif()

  add_executable(capi_test ${tests})
  target_link_libraries(capi_test PRIVATE aspen aspen_options GTest::gtest_main Threads::Threads)
  aspen_test_options(capi_test)
  add_executable(capi_test_member test_member.cc)
  target_link_libraries(capi_test_member PRIVATE aspen aspen_options Threads::Threads)
  add_dependencies(capi_test capi_test_member)
  add_test(NAME capi COMMAND capi_test --gtest_brief=1)

  # aspen.hpp as its users compile it: C++20, without the engine's precompiled headers.
  add_executable(capi_hpp_test tests/hpp_test.cpp tests/hpp_actor_test.cpp tests/hpp_origin_test.cpp
    tests/hpp_defaults_test.cpp tests/hpp_host_test.cpp tests/hpp_workflow_test.cpp)
  target_link_libraries(capi_hpp_test PRIVATE aspen aspen_options aspen_default_signals GTest::gtest_main Threads::Threads)
  target_compile_options(capi_hpp_test PRIVATE -pedantic -O0)
  set_target_properties(capi_hpp_test PROPERTIES CXX_STANDARD 20)
  add_test(NAME capi_hpp COMMAND capi_hpp_test --gtest_brief=1)
  aspen_long_test(capi_hpp_actors capi_hpp_test --gtest_brief=1 --gtest_filter=HppActor*)
  aspen_long_test(explorer_long explorer_test --gtest_filter=ExplorerLong.*)
  set_tests_properties(capi capi_c capi_hpp PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX}
    ENVIRONMENT ASPEN_PLUGIN_PATH=${ASPEN_TEST_PLUGINS})
  add_dependencies(capi_c_test aspen_test_plugins)
  add_dependencies(capi_hpp_test aspen_test_plugins)

  # One that obeys ASPEN_MUTANT, for `scripts/torture --mutant`.
  aspen_shared(aspen_with_mutants)
  target_link_libraries(aspen_with_mutants PRIVATE aspen_mutant_switch)
  set_target_properties(aspen_with_mutants PROPERTIES
    EXCLUDE_FROM_ALL ON OUTPUT_NAME aspen SOVERSION 0 LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/mutants)
  add_executable(capi_reads_test EXCLUDE_FROM_ALL tests/reads_test.cc)  # for scripts/mutants
  target_link_libraries(capi_reads_test PRIVATE aspen_with_mutants aspen_options GTest::gtest_main Threads::Threads)

  # With symbols, for bench/store/profile.py.
  aspen_shared(aspen_unstripped)
  set_target_properties(aspen_unstripped PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
  if(NOT ASPEN_SANITIZE)
    add_test(NAME capi_abi COMMAND ${CMAKE_SOURCE_DIR}/scripts/abi check $<TARGET_FILE:aspen>)
  endif()
endif()
