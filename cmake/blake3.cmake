# The target aspen_blake3: the official C implementation of BLAKE3, with its SIMD code.
#
# Few distributions package it, but the `blake3` crate contains it.

pkg_check_modules(blake3 QUIET IMPORTED_TARGET libblake3>=1.3)
if(blake3_FOUND)
  add_library(aspen_blake3 ALIAS PkgConfig::blake3)
  return()
endif()

aspen_source(blake3 VERSION 1.8.9 LICENCE CC0-1.0 SETTING ASPEN_BLAKE3_CRATE
  SHA256 68fe79e887dd9b3d00ffb29973ff39df3d99b81e6fefbde49636989bd56264d6
  UPSTREAM https://static.crates.io/crates/blake3/blake3-1.8.9.crate)
set(blake3_sources ${ASPEN_SOURCES}/blake3/c)

set(blake3_files blake3.c blake3_dispatch.c blake3_portable.c)
if(CMAKE_SYSTEM_PROCESSOR MATCHES "^(x86_64|AMD64)$")
  enable_language(ASM)
  foreach(extension sse2 sse41 avx2 avx512)
    list(APPEND blake3_files blake3_${extension}_x86-64_unix.S)
  endforeach()
elseif(CMAKE_SYSTEM_PROCESSOR MATCHES "^(aarch64|arm64)$")
  list(APPEND blake3_files blake3_neon.c)
endif()
list(TRANSFORM blake3_files PREPEND ${blake3_sources}/)
add_library(aspen_blake3 STATIC ${blake3_files})
target_include_directories(aspen_blake3 SYSTEM PUBLIC ${blake3_sources})
