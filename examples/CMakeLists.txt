# The C and C++ programs; `make demo-kv` runs them beside those in Python, Node and Go.
add_executable(example_c c/put_get.c)
add_executable(example_cpp cpp/put_get.cc)
foreach(program example_c example_cpp)
  target_link_libraries(${program} PRIVATE aspen)
  target_compile_options(${program} PRIVATE -Wall -Wextra -Werror)
  set_target_properties(${program} PROPERTIES BUILD_RPATH "$ORIGIN/../lib" C_EXTENSIONS ON)
endforeach()
