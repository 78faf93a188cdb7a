# The C and C++ programs; `make demo-kv` runs them beside those in Python, Node and Go.
add_executable(example_c c/put_get.c)
add_executable(example_cpp cpp/put_get.cc)
add_executable(example_print_counts wordcount/c/print_counts.c)
foreach(program example_print_counts example_c example_cpp)
  target_link_libraries(${program} PRIVATE aspen)
  target_compile_options(${program} PRIVATE -Wall -Wextra -Werror)
  set_target_properties(${program} PROPERTIES BUILD_RPATH "$ORIGIN/../lib" C_EXTENSIONS ON)
endforeach()
