pkg_check_modules(sqlite IMPORTED_TARGET sqlite3>=3.38)
pkg_check_modules(libedit IMPORTED_TARGET libedit)
if(NOT sqlite_FOUND OR NOT libedit_FOUND)
  message(STATUS "layers/sql is skipped: it needs SQLite 3.38 or newer and libedit")
  return()
endif()
aspen_layer(FAST PkgConfig::sqlite PkgConfig::libedit)
aspen_layer_fuzzer(sql_input_fuzz.cpp value.cpp joins.cpp split.cpp tokens.cpp)
# For `make test`, which leaves the whole suite to the release check.
aspen_layer_script(layer_sql_sample ${CMAKE_CURRENT_SOURCE_DIR}/tests/sql_test.py
  -k match_plain_tables -k errors_and_refusals -k text_stays_text -k extension -k ticket -k cache_follows -k merged_from_slices)
aspen_layer_store_sample(tests/sql_test.py Queries.test_a_ticket_sees_its_own_rows_also_through_servers_and_caches)
