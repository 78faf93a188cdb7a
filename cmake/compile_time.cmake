# What keeps a build short, apart from unity batches: precompiled headers, optimisation levels and a faster allocator.

# In a release build, the files of hot_files.cmake are optimised fully, test code is not, and the rest gets the light
# level. That inlines only the smallest functions, which saves a third of the optimiser's time. -O1 or -O2 alone saves
# almost nothing. With a sanitizer, the light level is the highest.
function(aspen_hot folder)
  foreach(name ${ARGN})
    set_property(GLOBAL APPEND PROPERTY aspen_hot_files ${CMAKE_SOURCE_DIR}/${folder}/${name}.cc)
  endforeach()
endfunction()
include(${CMAKE_CURRENT_LIST_DIR}/hot_files.cmake)
set(ASPEN_UNOPTIMISED lab_operations lab_workloads)
list(TRANSFORM ASPEN_UNOPTIMISED PREPEND aspen_)
# Subfolders of core/lab that are libraries of their own, so that their level can differ.
set(ASPEN_PARTS_OF_lab operations workloads world)
# The folders below core/module. The others share a precompiled header that includes it.
set(ASPEN_BELOW_MODULES actor base crypto journal kv net raft rt store)
# The folders that include nothing of core/kv_service. Their precompiled header leaves that out.
set(ASPEN_WITHOUT_STORE_SERVICE bus channel collections coord daemon fleet group mesh module plugin projection queue
  relay rpc scope)

# Clang spends a tenth less time with jemalloc and huge pages.
find_library(JEMALLOC_LIBRARY libjemalloc.so.2)
if(JEMALLOC_LIBRARY AND CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER
    env LD_PRELOAD=${JEMALLOC_LIBRARY} MALLOC_CONF=thp:always,metadata_thp:always,dirty_decay_ms:-1)
endif()

# aspen_pch(NAME HEADER...): a precompiled header that many targets share. It may hold a header of this repository only
# if most of its users include that anyway, because an edit recompiles them all.
function(aspen_pch name)
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${CMAKE_CURRENT_BINARY_DIR}/${name}.cc)
  target_link_libraries(${name} PRIVATE aspen_options)
  target_precompile_headers(${name} PRIVATE <fmt/format.h> <algorithm> <charconv> <chrono> <coroutine> <deque> <expected>
    <filesystem> <functional> <list> <map> <memory> <mutex> <optional> <random> <ranges> <set> <span> <thread>
    <unordered_map> <variant> <vector> ${ARGN} <cmake/instantiations.h>)
  target_compile_options(${name} PRIVATE "SHELL:-Xclang -fno-pch-timestamp")  # lets ccache reuse it
  if(name MATCHES "layer")
    set_target_properties(${name} PROPERTIES CXX_STANDARD 20)
    target_include_directories(${name} PRIVATE ${CMAKE_SOURCE_DIR}/capi/include)
  endif()
  if(name MATCHES "test|lab")
    target_compile_options(${name} PRIVATE -O0)
    target_link_libraries(${name} PRIVATE $<TARGET_NAME_IF_EXISTS:GTest::gmock>)
  endif()
endfunction()

function(aspen_define_pchs)
  set(base <core/base/bytes.h> <core/base/error.h> <core/base/hash.h> <core/base/log.h> <core/base/node_id.h>
    <core/base/wire.h> <core/rt/notify.h> <core/rt/oneshot.h> <core/rt/region.h>)
  set(module ${base} <core/base/codes.h> <core/module/access.h> <core/module/codec.h> <core/module/exchange.h>
    <core/module/mirror.h> <core/module/peer_table.h> <core/module/system_store.h> <core/module/tasks.h>
    <core/module/wiring.h> <core/rt/backoff.h> <core/rt/timeout.h> <core/rt/window.h> <fmt/ranges.h> <nlohmann/json.hpp>)
  set(service ${module} <core/group/groups.h> <core/kv_service/replica.h> <core/kv_service/router.h>
    <core/kv_service/service.h>)
  set(layer <aspen/plugin.hpp> <nlohmann/json.hpp> <fstream> <iostream> <sstream>)
  if(ASPEN_TESTS)
    set(test <gmock/gmock.h> <fstream>)
    aspen_pch(aspen_test_pch ${test} ${base})
    aspen_pch(aspen_node_test_pch ${test} ${service} <core/node/test_cluster.h>)
    aspen_pch(aspen_layer_test_pch <gtest/gtest.h> ${layer})
  endif()
  aspen_pch(aspen_engine_pch ${base})
  aspen_pch(aspen_module_pch ${module})
  aspen_pch(aspen_service_pch ${service})
  aspen_pch(aspen_lab_pch ${test} ${service} <core/lab/cluster.h>)
  aspen_pch(aspen_tools_pch <CLI/CLI.hpp> <nlohmann/json.hpp> <capi/include/aspen.h>)
  aspen_pch(aspen_layer_pch ${layer})
endfunction()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  aspen_define_pchs()
endif()

function(aspen_use_pch target pch)
  if(TARGET ${pch})
    target_precompile_headers(${target} REUSE_FROM ${pch})
    target_compile_options(${target} PRIVATE -fPIC)  # must match the header; programs default to -fPIE
  endif()
  if(NOT pch MATCHES "engine|layer")
    set_target_properties(${target} PROPERTIES ASPEN_FEWER_POINTER_CHECKS ON)
  endif()
endfunction()

function(aspen_light_level target)
  string(TOUPPER "${CMAKE_BUILD_TYPE}" type)
  if(NOT CMAKE_CXX_FLAGS_${type} MATCHES "-O[1-3]")
    return()
  elseif(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    target_compile_options(${target} PRIVATE "SHELL:-O1 -mllvm -inline-threshold=25 -mllvm -inlinehint-threshold=25")
  else()
    target_compile_options(${target} PRIVATE -O1)
  endif()
endfunction()

# Moves the hot files of TARGET into the library TARGET_hot, because a batch has one level.
function(aspen_split_off_hot_files target pch)
  get_property(hot GLOBAL PROPERTY aspen_hot_files)
  get_target_property(sources ${target} SOURCES)
  set(cold ${sources})
  list(REMOVE_ITEM cold ${hot})
  list(REMOVE_ITEM sources ${cold})
  if(NOT sources)
    return()
  endif()
  set_property(TARGET ${target} PROPERTY SOURCES ${cold})
  add_library(${target}_hot STATIC ${sources})
  get_target_property(links ${target} LINK_LIBRARIES)
  target_link_libraries(${target}_hot PRIVATE ${links})
  target_link_libraries(${target} PUBLIC ${target}_hot)
  set_target_properties(${target}_hot PROPERTIES UNITY_BUILD ${ASPEN_UNITY} UNITY_BUILD_BATCH_SIZE 0)
  aspen_use_pch(${target}_hot ${pch})
  if(ASPEN_SANITIZE)
    aspen_light_level(${target}_hot)
  endif()
endfunction()

# aspen_engine_options(TARGET [PCH]): batches, a precompiled header and the levels of optimisation. Requires: the
# target has its libraries, and the paths of its hot files are absolute.
function(aspen_engine_options target)
  list(APPEND ARGN aspen_engine_pch)
  list(GET ARGN 0 pch)
  aspen_split_off_hot_files(${target} ${pch})
  if(target IN_LIST ASPEN_UNOPTIMISED)
    set(pch aspen_lab_pch)
    target_compile_options(${target} PRIVATE -O0)
  elseif(NOT target IN_LIST ASPEN_HOT OR ASPEN_SANITIZE)
    aspen_light_level(${target})
  endif()
  aspen_unity(${target})
  aspen_use_pch(${target} ${pch})
endfunction()

# aspen_link_fastest_first(TARGET): of the copies of a template or inline function, the linker keeps the first. This
# puts the libraries that TARGET uses before its objects, by level, so that fully optimised code calls no slower copy.
function(aspen_link_fastest_first target)
  cmake_language(EVAL CODE "cmake_language(DEFER DIRECTORY [[${CMAKE_SOURCE_DIR}]] CALL aspen_order_libraries ${target})")
endfunction()

function(aspen_order_libraries target)
  set(waiting ${target})
  while(waiting)
    list(POP_FRONT waiting next)
    if(TARGET ${next} AND NOT next IN_LIST seen)
      list(APPEND seen ${next})
      get_target_property(type ${next} TYPE)
      if(next STREQUAL target OR type STREQUAL "STATIC_LIBRARY")
        get_property(links TARGET ${next} PROPERTY LINK_LIBRARIES)
        list(APPEND waiting ${links})
      endif()
      if(type STREQUAL "STATIC_LIBRARY" AND next MATCHES "^aspen_" AND NOT next IN_LIST ASPEN_UNOPTIMISED)
        if(next IN_LIST ASPEN_HOT OR next MATCHES "_hot$")
          list(APPEND full $<TARGET_FILE:${next}>)
        else()
          list(APPEND light $<TARGET_FILE:${next}>)
        endif()
      endif()
    endif()
  endwhile()
  target_link_options(${target} PRIVATE -Wl,--whole-archive ${full} ${light} -Wl,--no-whole-archive)
endfunction()
