# The target aspen_wslay: the WebSocket library. It is the system's, or is compiled where none is packaged.

find_library(WSLAY_LIBRARY wslay)
find_path(WSLAY_INCLUDE wslay/wslay.h)
if(WSLAY_LIBRARY AND WSLAY_INCLUDE)
  add_library(aspen_wslay INTERFACE)
  target_include_directories(aspen_wslay SYSTEM INTERFACE ${WSLAY_INCLUDE})
  target_link_libraries(aspen_wslay INTERFACE ${WSLAY_LIBRARY})
  return()
endif()

aspen_source(wslay VERSION 1.1.1 LICENCE MIT SETTING ASPEN_WSLAY_ARCHIVE
  SHA256 7b9f4b9df09adaa6e07ec309b68ab376c0db2cfd916613023b52a47adfda224a
  DEBIAN w/wslay/wslay_1.1.1.orig.tar.gz
  UPSTREAM https://github.com/tatsuhiro-t/wslay/archive/release-1.1.1.tar.gz)
file(GLOB wslay_files ${ASPEN_SOURCES}/wslay/lib/*.c)
add_library(aspen_wslay STATIC ${wslay_files})
target_include_directories(aspen_wslay SYSTEM PUBLIC ${ASPEN_SOURCES}/wslay/lib/includes)
target_compile_definitions(aspen_wslay PUBLIC WSLAY_VERSION="1.1.1" PRIVATE HAVE_ARPA_INET_H HAVE_NETINET_IN_H)
