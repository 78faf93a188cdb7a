# The `aspen` command: one file per command in commands/, over aspen.h only. support/ has what they share.

find_package(CLI11 2.1 REQUIRED)
pkg_check_modules(toml QUIET tomlplusplus>=3.3)
if(toml_FOUND)
  set(toml tomlplusplus)
else()  # where only its headers are packaged, they come without a file for pkg-config
  find_package(tomlplusplus 3.3 REQUIRED)
  link_libraries(tomlplusplus::tomlplusplus)
endif()
pkg_check_modules(operator_libraries REQUIRED IMPORTED_TARGET libmicrohttpd>=0.9.75 ${toml})

file(GLOB sources CONFIGURE_DEPENDS commands/*.cc support/*.cc)
file(GLOB tests CONFIGURE_DEPENDS tests/*_test.cc)
list(FILTER sources EXCLUDE REGEX "/sim\\.cc$")

add_library(aspen_tools STATIC ${sources})
target_link_libraries(aspen_tools PUBLIC aspen aspen_options fmt::fmt nlohmann_json::nlohmann_json CLI11::CLI11)
target_link_libraries(aspen_tools PRIVATE aspen_release PkgConfig::operator_libraries)
aspen_engine_options(aspen_tools aspen_tools_pch)
aspen_file_local(aspen_tools kExamples kFooter kCreateExamples kListExamples kRemoveExamples)

# glibc's allocator takes a tenth of a member's processor time. The library leaves the choice to its program.
pkg_check_modules(jemalloc REQUIRED IMPORTED_TARGET jemalloc>=5)

function(aspen_program target name)
  add_executable(${target} ${ARGN})
  target_link_libraries(${target} PRIVATE aspen_tools)
  if(NOT ASPEN_SANITIZE)  # a sanitizer has its own allocator
    target_link_libraries(${target} PRIVATE PkgConfig::jemalloc)
  endif()
  aspen_engine_options(${target} aspen_tools_pch)
  # Finds the library beside it, wherever the two are put together.
  set_target_properties(${target} PROPERTIES
    OUTPUT_NAME ${name} BUILD_WITH_INSTALL_RPATH ON INSTALL_RPATH "$ORIGIN/../lib;$ORIGIN")
endfunction()

aspen_program(aspen_command aspen main.cc)
if(ASPEN_TESTS)
  add_executable(tools_test ${tests})
  target_link_libraries(tools_test PRIVATE aspen_tools GTest::gtest GTest::gtest_main)
  aspen_test_options(tools_test)
  add_test(NAME tools COMMAND tools_test --gtest_brief=1)
  aspen_fuzzer(tests/json_input_fuzz.cc aspen_tools)
endif()
if(ASPEN_SANITIZE)  # that build has the command only for the layers' suites
  return()
endif()

# The lab is a separate program, which `aspen sim` runs.
aspen_program(aspen_sim aspen-sim sim_main.cc commands/sim.cc)
target_link_libraries(aspen_sim PRIVATE aspen_lab)
aspen_link_fastest_first(aspen_sim)
add_dependencies(aspen_sim aspen_command)

if(ASPEN_TESTS)
  target_link_libraries(aspen_sim PRIVATE aspen_mutant_switch)
  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  foreach(cli stored_data stored_indexes
      admin_cli aspen_cli blob_cli channel_cli collection_cli data_member_cli erasure_cli find_cli
      forming_cli in_store_cli input_cli job_cli job_rights_cli member_cli node_cli placement_cli plugin_cli process_cli sim_cli worker_cli)
    add_test(NAME ${cli}
      COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tests/${cli}_test.py $<TARGET_FILE:aspen_command>)
    set_tests_properties(${cli} PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX} LABELS command)
  endforeach()
  set_tests_properties(aspen_cli sim_cli PROPERTIES LABELS "")  # these need aspen-sim too
  add_executable(tools_store_host tests/store_host.c)
  target_link_libraries(tools_store_host PRIVATE aspen aspen_options Threads::Threads)
  add_dependencies(aspen_test_plugins tools_store_host)
  set(all_stores ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tests/all_stores_cli_test.py
    $<TARGET_FILE:aspen_command> $<TARGET_FILE:tools_store_host>)
  add_test(NAME all_stores_cli COMMAND ${all_stores} WithQuorum)
  set_tests_properties(all_stores_cli PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})
  aspen_long_test(all_stores_long ${all_stores} WithoutQuorum CrashedSurvivor ManyStores)
  set(lifetime ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tests/lifetime_cli_test.py $<TARGET_FILE:aspen_command>)
  add_test(NAME lifetime_cli COMMAND ${lifetime} Moves.test_all_at_new_addresses)
  set_tests_properties(lifetime_cli PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})
  aspen_long_test(lifetime_long ${lifetime})
  aspen_long_test(blob_2gib ${CMAKE_COMMAND} -E env BLOB_MIB=2048
    ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tests/blob_cli_test.py $<TARGET_FILE:aspen_command>)
  aspen_long_test(blob_upgrade ${CMAKE_COMMAND} -E env PYTHONPATH=${CMAKE_SOURCE_DIR}/layers/support
    ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/tests/blob_upgrade_long_test.py $<TARGET_FILE:aspen_command>)
  aspen_long_test(placement_balance ${CMAKE_COMMAND} -E env PLACEMENT_LONG=1
    ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tests/placement_cli_test.py $<TARGET_FILE:aspen_command> Balance)
  aspen_long_test(erasure_parity go -C ${CMAKE_SOURCE_DIR}/cross_lang_tests/reedsolomon run . -check parity.txt)
  aspen_long_test(full_disk
    ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tests/full_disk_test.py $<TARGET_FILE:aspen_command>)
  # The lab: a failing seed prints the command that replays it.
  add_test(NAME sim COMMAND aspen_command sim --scenario all --seeds 1..50 --faults all)
  set_tests_properties(sim PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX} PROCESSORS 2 COST 100)
  # About 25 seeds of each scenario, and more where capabilities meet. scripts/check and `make soak` add new ones.
  aspen_long_test(simulated_year aspen_command sim --scenario ageing --seeds 1..4 --minutes-virtual 1)
  aspen_long_test(sim_long aspen_command sim --scenario all --seeds 1..1100 --faults all)
  foreach(scenario bursts operations scaling)
    aspen_long_test(sim_${scenario} aspen_command sim --scenario ${scenario} --seeds 2001..2200 --faults all)
  endforeach()
  aspen_long_test(revoke_cli
    ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tests/revoke_cli_test.py $<TARGET_FILE:aspen_command>)
  aspen_long_test(upgrade
    ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/scripts/upgrade_test --new $<TARGET_FILE:aspen_command>)
endif()
