# The library aspen_release (core/base/release.h): the only source that depends on the Git commit.
#
# Every build runs this file as a script, which rewrites that source only if the commit has changed.

if(NOT CMAKE_SCRIPT_MODE_FILE)
  set(source ${PROJECT_BINARY_DIR}/release.cc)
  set(write ${CMAKE_COMMAND} -DVERSION=${PROJECT_VERSION} -DOUTPUT=${source} -P ${CMAKE_CURRENT_LIST_FILE})
  execute_process(COMMAND ${write} COMMAND_ERROR_IS_FATAL ANY)  # for tools that read it before a build
  add_custom_target(aspen_commit COMMAND ${write} BYPRODUCTS ${source} COMMENT "Reading the commit" VERBATIM)
  add_library(aspen_release STATIC ${source})
  target_include_directories(aspen_release PRIVATE ${PROJECT_SOURCE_DIR})
  return()
endif()

get_filename_component(root ${CMAKE_CURRENT_LIST_DIR} DIRECTORY)
# Git would otherwise find a repository that the source tree was unpacked in.
if(EXISTS ${root}/.git)
  execute_process(COMMAND git -C ${root} rev-parse HEAD OUTPUT_VARIABLE commit ERROR_QUIET)
elseif(EXISTS ${root}/COMMIT)  # from the Python source package, or scripts/build-engine
  file(READ ${root}/COMMIT commit)
endif()
if(NOT commit MATCHES "^[0-9a-f]+\n?$")
  set(commit unknown)
endif()
string(SUBSTRING ${commit} 0 7 commit)
file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT [[
#include "core/base/release.h"
const char* aspen::release_version() { return "@VERSION@"; }
const char* aspen::release_commit() { return "@commit@"; }
]])
