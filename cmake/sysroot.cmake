# For a toolchain file: libraries are found only in CMAKE_SYSROOT, in the folders of `sysroot_triplet`.

set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
set(CMAKE_FIND_ROOT_PATH_MODE_LIBRARY ONLY)
set(CMAKE_FIND_ROOT_PATH_MODE_INCLUDE ONLY)
if(NOT SKBUILD)  # the wheel's build takes pybind11 from pip
  set(CMAKE_FIND_ROOT_PATH_MODE_PACKAGE ONLY)
endif()
set(ENV{PKG_CONFIG_PATH} "")
set(ENV{PKG_CONFIG_SYSROOT_DIR} ${CMAKE_SYSROOT})
set(ENV{PKG_CONFIG_LIBDIR} ${CMAKE_SYSROOT}/usr/lib/${sysroot_triplet}/pkgconfig:${CMAKE_SYSROOT}/usr/share/pkgconfig)
# The compiler's allocator (compile_time.cmake) runs on this machine.
file(GLOB JEMALLOC_LIBRARY /usr/lib/${CMAKE_HOST_SYSTEM_PROCESSOR}-linux-gnu/libjemalloc.so.2)
