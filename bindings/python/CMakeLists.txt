# The Python extension: aspen/_native beside libaspen.so.0 and the command. Run by `pip install .` at the repository root
# (pyproject.toml, scikit-build-core).
#
# The engine is built from the repository, or taken as it is from ASPEN_LIB_DIR (a folder with libaspen.so; a
# cache or an environment variable).
cmake_minimum_required(VERSION 4.4)

# The build backend sets an unset $CXX to the compiler of its Python, so that value is no choice of the user's.
if(NOT DEFINED CMAKE_CXX_COMPILER)
  execute_process(COMMAND ${Python_EXECUTABLE} -c "import sysconfig; print(sysconfig.get_config_var('CXX'), end='')"
    OUTPUT_VARIABLE default_cxx ERROR_QUIET)
  if("$ENV{CXX}" STREQUAL "${default_cxx}")
    unset(ENV{CXX})
  endif()
  execute_process(COMMAND sh -c [[sh "$0" || CXX= sh "$0"]] ${CMAKE_CURRENT_SOURCE_DIR}/../../cmake/find-compiler
    OUTPUT_VARIABLE found ERROR_QUIET)
  if(found MATCHES "^[^ \n]+")
    find_program(CMAKE_CXX_COMPILER ${CMAKE_MATCH_0})
  endif()
endif()

set(repository ${CMAKE_CURRENT_SOURCE_DIR}/../..)
cmake_path(NORMAL_PATH repository)
if(NOT ASPEN_LIB_DIR)
  set(ASPEN_LIB_DIR $ENV{ASPEN_LIB_DIR})
endif()

# Before project(), which would fail less helpfully without a compiler.
set(build_engine ${CMAKE_COMMAND} -E env CXX=${CMAKE_CXX_COMPILER} CMAKE=${CMAKE_COMMAND} ASPEN_LIB_DIR=${ASPEN_LIB_DIR}
  bash ${repository}/scripts/build-engine)
execute_process(COMMAND ${build_engine} --check RESULT_VARIABLE failed ERROR_VARIABLE advice)
if(failed)
  message(FATAL_ERROR "${advice}")
endif()
project(aspen_python LANGUAGES CXX)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # which needs clang-scan-deps, and prevents the unity build
find_package(Python COMPONENTS Interpreter Development.Module)
if(NOT Python_Development.Module_FOUND)
  message(FATAL_ERROR "aspen: Python's headers are missing. On Debian or Ubuntu, run:\n    sudo apt-get install python3-dev")
endif()

if(ASPEN_LIB_DIR)
  get_filename_component(library ${ASPEN_LIB_DIR}/libaspen.so ABSOLUTE BASE_DIR ${repository})
  if(NOT EXISTS ${library})
    message(FATAL_ERROR "aspen: ASPEN_LIB_DIR=${ASPEN_LIB_DIR} holds no libaspen.so; unset it to build the engine")
  endif()
else()
  # A build of its own, not add_subdirectory: the engine's folders take the top of the source tree as theirs.
  set(engine ${CMAKE_CURRENT_BINARY_DIR}/engine)
  set(library ${engine}/lib/libaspen.so)
  add_custom_target(engine COMMAND ${build_engine} ${engine} BYPRODUCTS ${library} USES_TERMINAL VERBATIM)
endif()

set(PYBIND11_FINDPYTHON ON)
find_package(pybind11 3 CONFIG REQUIRED)
find_program(CCACHE ccache)
if(CCACHE)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CCACHE})
  # pip unpacks pybind11 into a new directory for every build. ccache needs a stable path.
  set(headers ${CMAKE_CURRENT_BINARY_DIR}/pybind11_include)
  file(CREATE_LINK ${pybind11_INCLUDE_DIR} ${headers} SYMBOLIC)
  set_target_properties(pybind11::pybind11_headers PROPERTIES INTERFACE_INCLUDE_DIRECTORIES ${headers})
endif()

# One translation unit: pybind11 is compiled once, and link-time optimisation (an "extra") has nothing to add.
file(GLOB sources CONFIGURE_DEPENDS src/*.cc)
pybind11_add_module(_native NO_EXTRAS ${sources})
set_target_properties(_native PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
if(CMAKE_CROSSCOMPILING)  # pybind11 has asked this machine's Python
  set_target_properties(_native PROPERTIES SUFFIX .${SKBUILD_SOABI}.so)
endif()
target_compile_features(_native PRIVATE cxx_std_20)
target_compile_options(_native PRIVATE -Wall -Wextra $<$<BOOL:$ENV{ASPEN_WERROR}>:-Werror>)
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")  # the light level of cmake/compile_time.cmake: this only converts values
  target_compile_options(_native PRIVATE "SHELL:-O1 -mllvm -inline-threshold=25 -mllvm -inlinehint-threshold=25")
endif()
target_include_directories(_native SYSTEM PRIVATE ${repository}/capi/include)
target_link_libraries(_native PRIVATE ${library})
if(TARGET engine)
  add_dependencies(_native engine)
endif()
set_target_properties(_native PROPERTIES INSTALL_RPATH "$ORIGIN" BUILD_WITH_INSTALL_RPATH ON)

install(TARGETS _native DESTINATION aspen)
install(FILES _aspen_command.py _aspen_pytest.py DESTINATION .)
cmake_path(GET library PARENT_PATH libraries)
install(PROGRAMS ${libraries}/../bin/aspen DESTINATION aspen OPTIONAL)
install(FILES ${libraries}/libaspen_dht.so DESTINATION aspen OPTIONAL)
install(CODE "file(GLOB layers \"${libraries}/aspen-*.so\")
  file(INSTALL \${layers} DESTINATION \"\${CMAKE_INSTALL_PREFIX}/aspen\")")
# A wheel cannot hold symbolic links, so the library is copied under its soname.
install(CODE "file(COPY_FILE \"${library}\" \"\${CMAKE_INSTALL_PREFIX}/aspen/libaspen.so.0\")")

# The simulation library, and an empty one that needs it and has the engine's soname (aspen/_library.py).
if(TARGET engine OR EXISTS ${libraries}/libaspen_sim.so)
  file(CONFIGURE OUTPUT alias.cc CONTENT "")
  add_library(aspen_sim_alias MODULE ${CMAKE_CURRENT_BINARY_DIR}/alias.cc)
  target_link_options(aspen_sim_alias PRIVATE -Wl,-soname,libaspen.so.0 -Wl,--no-as-needed -L${libraries} -laspen_sim)
  set_target_properties(aspen_sim_alias PROPERTIES INSTALL_RPATH "$ORIGIN" BUILD_WITH_INSTALL_RPATH ON)
  add_dependencies(aspen_sim_alias _native)
  install(TARGETS aspen_sim_alias DESTINATION aspen)
  install(CODE "file(COPY_FILE \"${libraries}/libaspen_sim.so\" \"\${CMAKE_INSTALL_PREFIX}/aspen/libaspen_sim.so.0\")")
endif()
