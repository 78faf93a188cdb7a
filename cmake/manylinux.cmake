# The toolchain file for x86-64 with glibc 2.28. `scripts/setup --manylinux` creates the sysroot.

cmake_path(GET CMAKE_CURRENT_LIST_DIR PARENT_PATH checkout)
set(CMAKE_SYSROOT ${checkout}/build/manylinux/sysroot)
if(NOT EXISTS ${CMAKE_SYSROOT}/converted)
  message(FATAL_ERROR "aspen: the libraries for glibc 2.28 are missing; run scripts/setup --manylinux")
endif()

set(ASPEN_MANYLINUX ON)
set(CMAKE_C_COMPILER ${checkout}/packaging/manylinux/clang)
set(CMAKE_CXX_COMPILER ${checkout}/packaging/manylinux/clang++)
add_link_options(-Wl,--icf=safe)  # merges identical functions whose addresses are not compared
set(sysroot_triplet x86_64-linux-gnu)
include(${CMAKE_CURRENT_LIST_DIR}/sysroot.cmake)
