# The target aspen_ngtcp2: one release of the QUIC library with its GnuTLS back end, and with ngtcp2.patch.

aspen_source(ngtcp2 VERSION 1.11.0 LICENCE MIT SETTING ASPEN_NGTCP2_ARCHIVE
  SHA256 382c15bf66b630f26021631b25b7eb1feac42c67c1d6826189d61091dfaa4d09
  DEBIAN n/ngtcp2/ngtcp2_1.11.0.orig.tar.xz
  UPSTREAM https://github.com/ngtcp2/ngtcp2/releases/download/v1.11.0/ngtcp2-1.11.0.tar.xz
  PATCH ${CMAKE_CURRENT_LIST_DIR}/ngtcp2.patch)

set(ngtcp2 ${ASPEN_SOURCES}/ngtcp2)
file(GLOB ngtcp2_files ${ngtcp2}/lib/*.c ${ngtcp2}/crypto/*.c ${ngtcp2}/crypto/gnutls/*.c)
add_library(aspen_ngtcp2 STATIC ${ngtcp2_files})
target_include_directories(aspen_ngtcp2 SYSTEM PUBLIC ${ngtcp2}/lib/includes ${ngtcp2}/crypto/includes)
target_include_directories(aspen_ngtcp2 PRIVATE ${ngtcp2}/lib ${ngtcp2}/crypto)
# What its own configure script finds on Linux.
target_compile_definitions(aspen_ngtcp2 PUBLIC NGTCP2_STATICLIB PRIVATE _GNU_SOURCE HAVE_ARPA_INET_H HAVE_NETINET_IN_H
  HAVE_UNISTD_H HAVE_ENDIAN_H HAVE_BYTESWAP_H HAVE_DECL_BE64TOH=1 HAVE_DECL_BSWAP_64=1 HAVE_EXPLICIT_BZERO)
target_link_libraries(aspen_ngtcp2 PRIVATE PkgConfig::gnutls)
set_target_properties(aspen_ngtcp2 PROPERTIES C_STANDARD 11 C_VISIBILITY_PRESET hidden)
if(ASPEN_SANITIZE)
  target_compile_options(aspen_ngtcp2 PRIVATE -fsanitize=${ASPEN_SANITIZE} -fno-sanitize=undefined)
endif()
