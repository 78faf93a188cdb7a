# libaspen_sim.so: the objects of libaspen.so, with a simulated world and the functions of aspen_sim.h.
add_library(aspen_simulation STATIC aims.cc api.cc backups.cc explorer.cc faults.cc footprint.cc gate.cc hosted_node.cc idle.cc
  intent.cc leaks.cc pace.cc retries.cc run.cc search.cc timeline.cc waiters.cc walk.cc)
aspen_engine_options(aspen_simulation aspen_service_pch)
target_link_libraries(aspen_simulation PUBLIC aspen_options aspen_lab_world nlohmann_json::nlohmann_json)

aspen_shared(aspen_sim_library $<$<CONFIG:Release>:-Wl,--strip-all>)
target_link_libraries(aspen_sim_library PRIVATE aspen_simulation)
set_target_properties(aspen_sim_library PROPERTIES OUTPUT_NAME aspen_sim SOVERSION 0 VERSION ${PROJECT_VERSION})
add_dependencies(aspen_plugins aspen_sim_library)  # that target has all that packages put beside libaspen.so

if(ASPEN_TESTS)
  add_executable(explorer_test explorer_test.cc explorer.cc footprint.cc walk.cc)
  target_link_libraries(explorer_test PRIVATE aspen_base GTest::gtest GTest::gmock GTest::gtest_main)
  aspen_test_options(explorer_test)
  add_test(NAME explorer COMMAND explorer_test --gtest_filter=Explorer.*)
  set_tests_properties(explorer PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})

  add_executable(simulation_c_test simulation_test.c)
  add_executable(simulation_hpp_test simulation_test.cpp)
  target_link_libraries(simulation_hpp_test PRIVATE GTest::gtest_main)
  target_compile_options(simulation_hpp_test PRIVATE -pedantic -O0)
  set_target_properties(simulation_hpp_test PROPERTIES CXX_STANDARD 20)
  foreach(name simulation_c simulation_hpp)
    target_link_libraries(${name}_test PRIVATE aspen_sim_library aspen_options aspen_default_signals Threads::Threads)
    set_target_properties(${name}_test PROPERTIES LINKER_LANGUAGE CXX)  # for the sanitizers' C++ parts
    add_test(NAME ${name} COMMAND ${name}_test)
    set_tests_properties(${name} PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})
  endforeach()
endif()
