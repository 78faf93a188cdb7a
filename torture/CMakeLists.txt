# What scripts/torture needs besides the `aspen` command: our own checker as a program, and what is preloaded into members.
add_executable(aspen_check_history check_history.cc)
target_link_libraries(aspen_check_history PRIVATE aspen_lab nlohmann_json::nlohmann_json)
aspen_engine_options(aspen_check_history aspen_service_pch)

add_library(torture_preload MODULE preload.c)
target_compile_definitions(torture_preload PRIVATE REFUSE_FALLOCATE)
target_link_libraries(torture_preload PRIVATE ${CMAKE_DL_LIBS})

add_custom_target(torture_tools DEPENDS aspen_check_history torture_preload)

if(ASPEN_TESTS)
  add_dependencies(torture_tools aspen_with_mutants)
  find_package(Python3 REQUIRED COMPONENTS Interpreter)
  add_test(NAME torture_parts COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/torture_test.py
    $<TARGET_FILE:aspen_check_history> $<TARGET_FILE:torture_preload>)
  add_test(NAME torture_orders COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/orders_test.py)
  add_test(NAME torture_traffic COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/traffic_rules_test.py)
  add_test(NAME torture_outputs COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/output_rules_test.py)
  set_tests_properties(torture_parts PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})
endif()
