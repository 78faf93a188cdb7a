pkg_check_modules(ci_libraries IMPORTED_TARGET libmicrohttpd)
if(NOT ci_libraries_FOUND)
  message(STATUS "The layer ci needs libmicrohttpd-dev, and is left out")
  return()
endif()
aspen_layer(PkgConfig::ci_libraries)
aspen_layer_store_sample(tests/pipelines_test.py
  Pipelines.test_stages_pass_artifacts_on_and_the_commit_shows_the_result)
