# The C and C++ programs; `make demo-kv` runs them beside those in Python, Node and Go.
add_executable(example_c c/put_get.c)
add_executable(example_cpp cpp/put_get.cc)
add_executable(example_print_counts wordcount/c/print_counts.c)
foreach(program example_print_counts example_c example_cpp)
  target_link_libraries(${program} PRIVATE aspen)
  target_compile_options(${program} PRIVATE -Wall -Wextra $<$<BOOL:${ASPEN_WERROR}>:-Werror>)
  set_target_properties(${program} PROPERTIES BUILD_RPATH "$ORIGIN/../lib" C_EXTENSIONS ON)
endforeach()

foreach(name channel call daemon)
  add_executable(example_${name} c/${name}.c)
  target_link_libraries(example_${name} PRIVATE aspen aspen_options Threads::Threads)
endforeach()
if(ASPEN_SANITIZE)  # the sanitizers' C++ parts live in the executable
  set_target_properties(example_channel example_call example_daemon PROPERTIES LINKER_LANGUAGE CXX)
endif()
add_test(NAME examples_c COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/c/test.sh $<TARGET_FILE_DIR:example_call>)
set_tests_properties(examples_c PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})
