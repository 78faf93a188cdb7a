# Checks of the repository itself. They see sources, not binaries, so sanitizer builds leave them out.
if(ASPEN_SANITIZE)
  return()
endif()
find_package(Python3 3.14 REQUIRED COMPONENTS Interpreter)
add_test(NAME tidy COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy
  --only format,dependencies,sites,sizes,white_space,architecture,mutants)
aspen_long_test(all_headers ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/tidy --only headers --all-headers
  --compiler ${CMAKE_CXX_COMPILER} --objects ${CMAKE_BINARY_DIR}/tidy)
foreach(module apigen.gen_api_test apigen.gen_asyncio_test checks.check_test linters.lint_test manual.doc_pages_test
    testing.test_counts_test)
  string(REGEX REPLACE ".*\\." "" name ${module})
  add_test(NAME ${name} COMMAND ${Python3_EXECUTABLE} -B -m ${module} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
endforeach()
add_test(NAME tidy_test COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/linters/tidy_test.py
  --compiler ${CMAKE_CXX_COMPILER})
if(ASPEN_TOOLS)
  set_tests_properties(check_test PROPERTIES ENVIRONMENT ASPEN_BUILD=${CMAKE_BINARY_DIR})
  foreach(release b8d52f7 3eb62b6 13e3133 8ee8c50)
    aspen_long_test(upgrade_${release} ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/upgrade_test --release ${release}
      --new $<TARGET_FILE:aspen_command>)
  endforeach()
  aspen_long_test(released_tests ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/released_tests)
endif()
add_test(NAME generated_errors COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_errors --check)
add_test(NAME generated_defaults COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_defaults --check)
add_test(NAME generated_api COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_api --check)
add_test(NAME generated_asyncio COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_asyncio --check)
add_test(NAME generated_fixtures COMMAND ${Python3_EXECUTABLE} ${CMAKE_CURRENT_SOURCE_DIR}/gen_fixtures --check)
set_tests_properties(tidy check_test lint_test PROPERTIES TIMEOUT ${ASPEN_TEST_SECONDS_MAX})
