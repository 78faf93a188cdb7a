#include "core/net/tunnel/tcp_stream.h"

#include <netinet/tcp.h>

#include <cstring>

#include "core/base/fork.h"
#include "core/base/paths.h"

namespace aspen::net {
namespace {

// A GnuTLS that came with a package knows only the place on the system that built it.
constexpr std::array kAuthorityFiles = {"/etc/ssl/certs/ca-certificates.crt",
                                        "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem",
                                        "/etc/ssl/cert.pem"};
// What waits in the kernel delays every later packet, and can no longer be dropped.
constexpr int kUnsentBytesMax = 128 << 10;
constexpr size_t kTlsRecordBytesMax = 16U << 10U;

std::unexpected<Error> tcp_failure(int error) {
  return fail(Code::UNAVAILABLE, "{}", std::strerror(error));
}

Result<> check_tls(int status) {
  if (status >= 0) return {};
  return fail(Code::UNAVAILABLE, "TLS: {}", gnutls_strerror(status));
}

}  // namespace

Authorities::Authorities() {
  if (const char* file = std::getenv("SSL_CERT_FILE")) file_ = resolve_path(file);
}

Result<gnutls_certificate_credentials_t> Authorities::get() {
  if (loaded_) return loaded_.get();
  gnutls_certificate_credentials_t credentials = nullptr;
  ASPEN_CHECK(check_tls(gnutls_certificate_allocate_credentials(&credentials)));
  loaded_.reset(credentials, gnutls_certificate_free_credentials);
  const auto loads = [&](const char* file) {
    return gnutls_certificate_set_x509_trust_file(credentials, file, GNUTLS_X509_FMT_PEM) > 0;
  };
  if (file_.empty() ? std::ranges::any_of(kAuthorityFiles, loads) : loads(file_.c_str())) return credentials;
  loaded_.reset();
  return fail(Code::UNAVAILABLE, "{} has no certificate authority; set SSL_CERT_FILE to a PEM file that has",
              file_.empty() ? "this system" : file_);
}

TcpStream::TcpStream(int fd) : fd_(fd) {
  const int on = 1;
  setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  setsockopt(fd_, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &kUnsentBytesMax, sizeof kUnsentBytesMax);
}

TcpStream::~TcpStream() {
  if (tls_ != nullptr) gnutls_deinit(tls_);
  close_private(fd_);
}

Result<std::unique_ptr<TcpStream>> TcpStream::dial(const Address& to) {
  const int fd =
      open_private([&] { return ::socket(to.family(), SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0); });
  if (fd < 0) return tcp_failure(errno);
  auto stream = std::make_unique<TcpStream>(fd);
  if (::connect(fd, to.data(), to.size()) != 0 && errno != EINPROGRESS) return tcp_failure(errno);
  return stream;
}

Result<> TcpStream::connected() const {
  int error = 0;
  socklen_t size = sizeof error;
  getsockopt(fd_, SOL_SOCKET, SO_ERROR, &error, &size);
  return error == 0 ? Result<>() : tcp_failure(error);
}

Result<> TcpStream::begin_tls(Authorities& authorities) {
  ASPEN_TRY(auto* credentials, authorities.get());
  ASPEN_CHECK(check_tls(gnutls_init(&tls_, GNUTLS_CLIENT | GNUTLS_NONBLOCK | GNUTLS_NO_SIGNAL)));
  ASPEN_CHECK(check_tls(gnutls_set_default_priority(tls_)));
  ASPEN_CHECK(check_tls(gnutls_credentials_set(tls_, GNUTLS_CRD_CERTIFICATE, credentials)));
  if (const bool is_name = !host_.contains(':') && !Address::parse(host_ + ":0"); is_name)
    ASPEN_CHECK(check_tls(gnutls_server_name_set(tls_, GNUTLS_NAME_DNS, host_.data(), host_.size())));
  gnutls_session_set_verify_cert(tls_, host_.c_str(), 0);
  gnutls_transport_set_int(tls_, fd_);
  return {};
}

// A client's part of the handshake fits into the empty send buffer, so it only ever waits for input.
Result<bool> TcpStream::secure(Authorities& authorities, const std::string& host) {
  if (tls_ == nullptr) {
    host_ = host;
    ASPEN_CHECK(begin_tls(authorities));
  }
  const int status = gnutls_handshake(tls_);
  if (status == GNUTLS_E_CERTIFICATE_VERIFICATION_ERROR) return std::unexpected(certificate_error());
  ASPEN_CHECK(transferred(status));
  return status == 0;
}

Error TcpStream::certificate_error() const {
  const unsigned status = gnutls_session_get_verify_cert_status(tls_);
  const char* fault = "is not from a trusted authority; name that authority in SSL_CERT_FILE";
  if ((status & GNUTLS_CERT_UNEXPECTED_OWNER) != 0) fault = "is for another host";
  if ((status & (GNUTLS_CERT_EXPIRED | GNUTLS_CERT_NOT_ACTIVATED)) != 0)
    fault = "has expired, or is not valid yet";
  return {Code::UNAVAILABLE, fmt::format("the certificate of {} {}", host_, fault)};
}

Result<size_t> TcpStream::transferred(ssize_t result) const {
  if (result >= 0) return static_cast<size_t>(result);
  if (tls_ == nullptr) return errno == EAGAIN || errno == EINTR ? Result<size_t>(0) : tcp_failure(errno);
  if (const auto status = static_cast<int>(result); gnutls_error_is_fatal(status) != 0)
    ASPEN_CHECK(check_tls(status));
  return 0;
}

Result<size_t> TcpStream::read(std::span<char> buffer) {
  ssize_t result = 0;
  size_t size = 0;
  if (tls_ == nullptr) result = ::recv(fd_, buffer.data(), buffer.size(), 0);
  // The rest of a record would stay in the library, where epoll does not see it.
  while (tls_ != nullptr && buffer.size() - size >= kTlsRecordBytesMax) {
    result = gnutls_record_recv(tls_, &buffer[size], kTlsRecordBytesMax);
    if (result <= 0) break;
    size += static_cast<size_t>(result);
  }
  if (size > 0) return size;  // an error comes again
  return result == 0 ? fail(Code::UNAVAILABLE, "closed by the other end") : transferred(result);
}

Result<size_t> TcpStream::write(BytesView bytes) {
  return transferred(tls_ != nullptr ? gnutls_record_send(tls_, bytes.data(), bytes.size())
                                     : ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL));
}

}  // namespace aspen::net
