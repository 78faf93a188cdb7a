// A nonblocking TCP connection, on which a client can start TLS.
//
// Thread safety: none.
#pragma once

#include <gnutls/gnutls.h>

#include <memory>
#include <span>

#include "core/base/bytes.h"
#include "core/net/address.h"

namespace aspen::net {

// The certificate authorities of SSL_CERT_FILE, or else the system's. They are read at their first use.
class Authorities {
 public:
  Authorities();
  // Errors: UNAVAILABLE.
  Result<gnutls_certificate_credentials_t> get();

 private:
  std::string file_;
  std::shared_ptr<gnutls_certificate_credentials_st> loaded_;
};

// Errors: UNAVAILABLE.
class TcpStream {
 public:
  // Takes a descriptor of open_private().
  explicit TcpStream(int fd);
  ~TcpStream();
  TcpStream(const TcpStream&) = delete;
  TcpStream& operator=(const TcpStream&) = delete;

  static Result<std::unique_ptr<TcpStream>> dial(const Address& to);
  // The result of dial(), once the descriptor is ready.
  Result<> connected() const;
  int fd() const { return fd_; }

  // Begins or continues the handshake. True once the certificate of `host` is verified.
  Result<bool> secure(Authorities& authorities, const std::string& host);
  // These return 0 instead of waiting. The end of the stream is an error.
  // Requires: `buffer` holds a whole TLS record, and a write is repeated until it is taken.
  Result<size_t> read(std::span<char> buffer);
  Result<size_t> write(BytesView bytes);

 private:
  Result<> begin_tls(Authorities& authorities);
  Error certificate_error() const;
  Result<size_t> transferred(ssize_t result) const;

  int fd_;
  std::string host_;
  gnutls_session_t tls_ = nullptr;
};

}  // namespace aspen::net
