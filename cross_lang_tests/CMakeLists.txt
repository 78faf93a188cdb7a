# The engine against the fixtures. The other languages read the same files from their own test suites.
file(GLOB sources CONFIGURE_DEPENDS *.cc)
add_executable(fixtures_test ${sources})
target_link_libraries(fixtures_test PRIVATE aspen_node aspen_ngtcp2 nlohmann_json::nlohmann_json
  GTest::gtest GTest::gmock GTest::gtest_main)
aspen_test_options(fixtures_test aspen_node_test_pch)
target_compile_definitions(fixtures_test PRIVATE ASPEN_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
add_test(NAME fixtures COMMAND fixtures_test --gtest_brief=1)
