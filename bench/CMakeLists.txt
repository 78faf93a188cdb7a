# What bench/kv and bench/vs_etcd measure beside the store: what bounds it, and reads in the leader's process.
foreach(name fdatasync round_trip leader_reads)
  add_executable(bench_${name} cpp/${name}.cc)
  target_link_libraries(bench_${name} PRIVATE aspen_tools)
  set_target_properties(bench_${name} PROPERTIES
    OUTPUT_NAME ${name} BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH "$ORIGIN/../lib")
endforeach()

# The link of bench/distance, and its thousand peers.
add_executable(bench_link cpp/link.cc)
target_link_libraries(bench_link PRIVATE aspen_options)
add_executable(slow_peers cpp/slow_peers.cc)
target_link_libraries(slow_peers PRIVATE aspen_group)

# aspen's loads in bench/vs_grpc, vs_nats, scale, distance, frozen, overload, idle_logs, stores, mesh and expiry.
foreach(name rpc_load channel_load scale_load distance_load frozen_load overload_load many_logs many_stores
    mesh_nodes expiry_load)
  add_executable(${name} cpp/${name}.cc)
  target_link_libraries(${name} PRIVATE aspen_tools)
  set_target_properties(${name} PROPERTIES BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH "$ORIGIN/../lib")
endforeach()

# The journal, beside the bare ways to make bytes durable.
add_executable(journal_bench cpp/journal_bench.cc)
target_link_libraries(journal_bench PRIVATE aspen_journal nlohmann_json::nlohmann_json)
find_path(URING_INCLUDE_DIR liburing.h)
find_library(URING_LIBRARY uring)
if(URING_INCLUDE_DIR AND URING_LIBRARY)
  target_link_libraries(journal_bench PRIVATE ${URING_LIBRARY})
  target_include_directories(journal_bench SYSTEM PRIVATE ${URING_INCLUDE_DIR})
  target_compile_definitions(journal_bench PRIVATE ASPEN_HAVE_URING)
endif()

# The groups of a node.
add_executable(groups_bench cpp/groups_bench.cc)
target_link_libraries(groups_bench PRIVATE aspen_node nlohmann_json::nlohmann_json)

# bench/transport/networking.py runs it.
add_executable(find_bench cpp/find_bench.cc)
target_link_libraries(find_bench PRIVATE aspen_mesh)

# bench/work/wasm.py runs it.
add_executable(wasm_start cpp/wasm_start.cc)
target_link_libraries(wasm_start PRIVATE aspen aspen_wasm)

# bench/mesh_lab runs it.
add_executable(mesh_sim cpp/mesh_sim.cc)
target_link_libraries(mesh_sim PRIVATE aspen_lab nlohmann_json::nlohmann_json)
aspen_use_pch(mesh_sim aspen_engine_pch)

# bench/rt builds and runs these: the kernel, and what it is compared with.
add_library(bench_micro STATIC cpp/micro.cc)
target_link_libraries(bench_micro PUBLIC aspen_options nlohmann_json::nlohmann_json)
add_executable(rt_bench cpp/rt_bench.cc)
target_link_libraries(rt_bench PRIVATE bench_micro aspen_rt)
find_path(ASIO_INCLUDE_DIR asio.hpp)
if(ASIO_INCLUDE_DIR)
  add_executable(asio_bench cpp/asio_bench.cc)
  target_link_libraries(asio_bench PRIVATE bench_micro Threads::Threads)
  target_include_directories(asio_bench SYSTEM PRIVATE ${ASIO_INCLUDE_DIR})
  # Its configuration takes clang's coroutines for the ones of the old technical specification.
  target_compile_definitions(asio_bench PRIVATE ASIO_HAS_CO_AWAIT ASIO_HAS_STD_COROUTINE)
endif()

# `scripts/test --full` runs only the benchmarks of the store and of RPC; `make test-long` builds and runs all.
get_directory_property(programs BUILDSYSTEM_TARGETS)
add_custom_target(benchmarks DEPENDS ${programs})
list(REMOVE_ITEM programs bench_fdatasync bench_round_trip rpc_load)
set_target_properties(${programs} PROPERTIES EXCLUDE_FROM_ALL ON)

if(ASPEN_TESTS)
  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  set(bench_test ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/bench_test.py ${CMAKE_BINARY_DIR})
  add_test(NAME bench COMMAND ${bench_test} -k test_kv -k test_round_trip -k test_vs_grpc)
  set_tests_properties(bench PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})
  aspen_long_test(bench_all ${bench_test})
  aspen_long_test(bench_mesh ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/mesh_lab --quick --build ${CMAKE_BINARY_DIR})
  aspen_long_test(bench_mesh_nodes ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/mesh --quick --build ${CMAKE_BINARY_DIR})
  add_test(NAME bench_harness COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/measuring/harness_test.py)
  set_tests_properties(bench_harness PROPERTIES SKIP_RETURN_CODE 77 ENVIRONMENT PYTHONPATH=${CMAKE_CURRENT_SOURCE_DIR})
endif()
