if(NOT TARGET aspen_layer_http)
  message(STATUS "The layer ci needs libmicrohttpd-dev, and is left out")
  return()
endif()
aspen_layer(aspen_layer_http)
aspen_layer_store_sample(tests/pipelines_test.py
  Pipelines.test_stages_pass_artifacts_on_and_the_commit_shows_the_result)
