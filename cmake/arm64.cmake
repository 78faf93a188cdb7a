# The toolchain file for Linux on ARM64. `scripts/setup --arm64` unpacks the libraries and the emulator that it names.

cmake_path(GET CMAKE_CURRENT_LIST_DIR PARENT_PATH arm64)
string(APPEND arm64 /build/arm64)
if(NOT EXISTS ${arm64}/sysroot/unpacked)
  message(FATAL_ERROR "aspen: the libraries for ARM64 are missing; run scripts/setup --arm64")
endif()

set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_SYSROOT ${arm64}/sysroot)
set(CMAKE_CROSSCOMPILING_EMULATOR ${arm64}/qemu/usr/bin/qemu-aarch64-static -L ${CMAKE_SYSROOT})
set(CMAKE_C_COMPILER clang-19)
set(CMAKE_CXX_COMPILER clang++-19)
set(CMAKE_C_COMPILER_TARGET aarch64-linux-gnu)
set(CMAKE_CXX_COMPILER_TARGET aarch64-linux-gnu)
foreach(kind EXE MODULE SHARED)
  set(CMAKE_${kind}_LINKER_FLAGS_INIT -fuse-ld=lld)
endforeach()

set(sysroot_triplet aarch64-linux-gnu)
include(${CMAKE_CURRENT_LIST_DIR}/sysroot.cmake)
