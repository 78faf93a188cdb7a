# Checks of the repository itself. They see sources, not binaries, so sanitizer builds leave them out.
if(ASPEN_SANITIZE)
  return()
endif()
find_package(Python3 3.11 REQUIRED COMPONENTS Interpreter)
add_test(NAME tidy COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy
  --only format,dependencies,sites,sizes,white_space,architecture,mutants)
aspen_long_test(all_headers ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy --only headers --all-headers
  --compiler ${CMAKE_CXX_COMPILER} --objects ${CMAKE_BINARY_DIR}/tidy)
add_test(NAME check_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/check_test.py)
if(ASPEN_TOOLS)
  set_tests_properties(check_test PROPERTIES ENVIRONMENT ASPEN_BUILD=${CMAKE_BINARY_DIR})
  aspen_long_test(upgrade_b8d52f7 ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/upgrade_test --release b8d52f7
    --new $<TARGET_FILE:aspen_command>)
  aspen_long_test(upgrade_3eb62b6 ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/upgrade_test --release 3eb62b6
    --new $<TARGET_FILE:aspen_command>)
endif()
add_test(NAME doc_pages_test COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/doc_pages_test.py)
add_test(NAME lint_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/lint_test.py)
add_test(NAME tidy_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy_test.py
  --compiler ${CMAKE_CXX_COMPILER})
add_test(NAME test_counts_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/test_counts_test.py)
add_test(NAME generated_errors COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_errors --check)
add_test(NAME generated_defaults COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_defaults --check)
add_test(NAME gen_api_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_api_test.py)
add_test(NAME generated_api COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_api --check)
add_test(NAME gen_asyncio_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_asyncio_test.py)
add_test(NAME generated_asyncio COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_asyncio --check)
add_test(NAME generated_fixtures COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_fixtures --check)
set_tests_properties(tidy check_test lint_test PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})
