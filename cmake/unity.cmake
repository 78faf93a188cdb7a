# Unity builds. Most of a source's compile time goes to headers and templates that its neighbours use too.

option(ASPEN_UNITY "compile sources in the batches of cmake/batches.cmake" ON)

# aspen_batch(FOLDER NAME...): FOLDER/NAME.cc are one batch, named after the first.
function(aspen_batch folder first)
  foreach(name ${first} ${ARGN})
    set_property(GLOBAL PROPERTY aspen_batch:${folder}/${name}.cc ${first})
  endforeach()
endfunction()
include(${CMAKE_CURRENT_LIST_DIR}/batches.cmake)

# aspen_unity(TARGET): compiles the sources that TARGET has so far in batches.
function(aspen_unity target)
  set_target_properties(${target} PROPERTIES UNITY_BUILD ${ASPEN_UNITY} UNITY_BUILD_MODE GROUP)
  get_target_property(sources ${target} SOURCES)
  get_filename_component(root ${CMAKE_CURRENT_FUNCTION_LIST_DIR} DIRECTORY)
  foreach(source ${sources})
    get_filename_component(path ${source} ABSOLUTE)
    file(RELATIVE_PATH path ${root} ${path})
    get_property(batch GLOBAL PROPERTY aspen_batch:${path})
    get_filename_component(folder ${path} DIRECTORY)
    string(MAKE_C_IDENTIFIER "${folder}/${batch}" group)
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
endfunction()

# aspen_file_local(TARGET NAME...): lets several sources of one batch define NAME, by giving it a suffix per file.
# No header may use NAME.
function(aspen_file_local target)
  set(code "#define ASPEN_UNITY_PASTE(a, b) a##b\n#define ASPEN_UNITY_NAME(a, b) ASPEN_UNITY_PASTE(a, b)")
  foreach(name ${ARGN})
    string(APPEND code "\n#define ${name} ASPEN_UNITY_NAME(${name}_, ASPEN_UNITY_FILE)")
  endforeach()
  set_target_properties(${target} PROPERTIES
    UNITY_BUILD_UNIQUE_ID ASPEN_UNITY_FILE UNITY_BUILD_CODE_BEFORE_INCLUDE "${code}")
endfunction()
