find_package(PkgConfig REQUIRED)
pkg_check_modules(console_libraries QUIET IMPORTED_TARGET libsodium)
find_program(ASPEN_NODE node)
find_program(ASPEN_NPM npm)
if(NOT TARGET aspen_layer_http OR NOT console_libraries_FOUND OR NOT ASPEN_NODE)
  message(STATUS "layers/console is left out: it needs libmicrohttpd-dev, Node.js and npm")
  return()
endif()

# The packages that scripts/setup has installed need no network. A source package has none, and installs its own.
set(packages ${ASPEN_ROOT}/build/console)
if(NOT EXISTS ${packages}/installed)
  set(packages ${CMAKE_CURRENT_BINARY_DIR}/packages)
  if(ASPEN_NPM AND NOT EXISTS ${ASPEN_ROOT}/scripts/setup)
    execute_process(COMMAND ${CMAKE_COMMAND} -E env CONSOLE_PACKAGES=${packages} npm_config_fetch_retries=0
      sh ${CMAKE_CURRENT_SOURCE_DIR}/setup TIMEOUT 180)
  endif()
  if(NOT EXISTS ${packages}/installed)
    message(STATUS "layers/console is left out: its page needs npm and the packages of page/package.json")
    return()
  endif()
endif()

aspen_layer(aspen_layer_http PkgConfig::console_libraries)

# The page is a C file of its own, so a change of the page compiles no C++.
file(GLOB_RECURSE page CONFIGURE_DEPENDS page/*)
add_custom_command(OUTPUT assets.c
  COMMAND ${ASPEN_NODE} ${CMAKE_CURRENT_SOURCE_DIR}/page/build.mjs ${packages} assets.c
  DEPENDS ${page} ${packages}/installed COMMENT "Bundling the console's page")
target_sources(layer_console PRIVATE assets.c)
