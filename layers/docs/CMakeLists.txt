# The cargo that `setup` installs where the system's is too old comes first.
set(cargo_home $ENV{CARGO_HOME})
if(NOT cargo_home)
  set(cargo_home $ENV{HOME}/.cargo)
endif()
if(CMAKE_CROSSCOMPILING)
  set(rust_target ${CMAKE_SYSTEM_PROCESSOR}-unknown-linux-gnu)
  set(cross_rust ${ASPEN_ROOT}/build/arm64/rust/bin)
endif()
find_program(docs_cargo cargo HINTS ${cross_rust} ${ASPEN_ROOT}/build/rust/bin ${cargo_home}/bin NO_CACHE)
if(docs_cargo)
  execute_process(COMMAND ${docs_cargo} --version OUTPUT_VARIABLE cargo_version ERROR_QUIET)
  string(REGEX MATCH "[0-9]+\\.[0-9]+" cargo_version "${cargo_version}")
endif()
if(NOT cargo_version OR (cargo_version VERSION_LESS 1.100 AND NOT rust_target))
  message(STATUS "layers/docs is left out: it needs cargo 1.100 or newer")
  return()
endif()
cmake_path(GET docs_cargo PARENT_PATH cargo_folder)
set(cargo ${CMAKE_COMMAND} -E env --modify PATH=path_list_prepend:${cargo_folder} ${docs_cargo})
set(manifest --quiet --locked --manifest-path ${CMAKE_CURRENT_SOURCE_DIR}/shim/Cargo.toml)
if(rust_target)
  list(APPEND manifest --target ${rust_target} --ignore-rust-version)  # conda-forge's cross compiler may be older
endif()

# Lists the crates that are linked, and downloads all that the build needs.
execute_process(COMMAND ${cargo} tree ${manifest} --edges normal,no-proc-macro --prefix none --no-dedupe
  --format "{p} | {l} | {r}" OUTPUT_VARIABLE crates RESULT_VARIABLE failed TIMEOUT 300)
if(failed)
  message(STATUS "layers/docs is left out: cargo cannot download the automerge crate")
  return()
endif()
include(licenses.cmake)

# Every preset of a checkout shares the folder that `setup` makes, so the crates are compiled once.
set(rust_output ${ASPEN_ROOT}/build/automerge)
if(rust_target OR NOT EXISTS ${rust_output})
  set(rust_output ${CMAKE_CURRENT_BINARY_DIR}/automerge)
endif()
file(GLOB shim CONFIGURE_DEPENDS shim/Cargo.* shim/src/*.rs)
add_custom_command(OUTPUT libaspen_automerge.a
  COMMAND ${cargo} build ${manifest} --release --target-dir ${rust_output}
  COMMAND ${CMAKE_COMMAND} -E copy ${rust_output}/${rust_target}/release/libaspen_automerge.a libaspen_automerge.a
  DEPENDS ${shim} COMMENT "Compiling the automerge crate" VERBATIM)
add_custom_target(layer_docs_shim DEPENDS libaspen_automerge.a)

aspen_layer()
add_dependencies(layer_docs layer_docs_shim)
target_link_libraries(layer_docs PRIVATE ${CMAKE_CURRENT_BINARY_DIR}/libaspen_automerge.a ${CMAKE_DL_LIBS})
target_link_options(layer_docs PRIVATE -Wl,--exclude-libs,libaspen_automerge.a)
