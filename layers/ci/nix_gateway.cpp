#include "layers/ci/nix_gateway.hpp"

#include <fcntl.h>
#include <microhttpd.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/random.h>
#include <unistd.h>

#include "layers/ci/folder.hpp"

namespace ci {
namespace {

constexpr unsigned kGatewayConnectionsMax = 64;
constexpr unsigned kGatewayIdleSeconds = 60;
constexpr size_t kNarinfoBytesMax = 256 << 10;
constexpr size_t kRecentArchivesMax = 4096;
constexpr size_t kTransferBytes = 1 << 20;

// Returns the address with the chosen port.
string listen_on(const string& address, layers::Fd& fd) {
  const size_t colon = address.rfind(':');
  const string host = address.substr(0, colon), port = colon == string::npos ? "" : address.substr(colon + 1);
  const string bare = host.starts_with('[') && host.ends_with(']') ? host.substr(1, host.size() - 2) : host;
  addrinfo wanted{}, *found = nullptr;
  wanted.ai_socktype = SOCK_STREAM;
  if (port.empty() || port.size() > 5 || port.find_first_not_of("0123456789") != string::npos ||
      std::stoi(port) > 65535 || getaddrinfo(bare.c_str(), port.c_str(), &wanted, &found) != 0)
    throw aspen::UsageError("--listen is " + backquoted(address) +
                            "; it must be HOST:PORT, such as 127.0.0.1:8080");
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owner(found, freeaddrinfo);
  if (!fd) fd = layers::Fd(socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const int on = 1;
  sockaddr_in6 bound{};  // IPv4 has its port at the same offset
  socklen_t size = sizeof bound;
  if (!fd || setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
      bind(fd.get(), found->ai_addr, found->ai_addrlen) != 0 || listen(fd.get(), SOMAXCONN) != 0 ||
      getsockname(fd.get(), reinterpret_cast<sockaddr*>(&bound), &size) != 0)
    fail_with_errno("cannot listen on " + address);
  return host + ":" + std::to_string(ntohs(bound.sin6_port));
}

MHD_Result send_response(MHD_Connection* connection, unsigned status, MHD_Response* response,
                         const char* type) {
  if (response == nullptr) return MHD_NO;
  MHD_add_response_header(response, "Content-Type", type);
  MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
  const MHD_Result queued = MHD_queue_response(connection, status, response);
  MHD_destroy_response(response);
  return queued;
}

MHD_Result send_text(MHD_Connection* connection, unsigned status, string text) {
  MHD_Response* response = MHD_create_response_from_buffer(text.size(), text.data(), MHD_RESPMEM_MUST_COPY);
  return send_response(connection, status, response, "text/plain");
}

MHD_Result send_blob(MHD_Connection* connection, aspen::BlobReader reader, uint64_t size) {
  const auto read = [](void* source, uint64_t offset, char* into, size_t bytes_max) -> ssize_t {
    const aspen::Result<string> part =
        static_cast<aspen::BlobReader*>(source)->read(offset, bytes_max).result();
    return part && !part->empty() ? static_cast<ssize_t>(part->copy(into, bytes_max))
                                  : MHD_CONTENT_READER_END_WITH_ERROR;
  };
  const auto release = [](void* source) { delete static_cast<aspen::BlobReader*>(source); };
  MHD_Response* response = MHD_create_response_from_callback(
      size, kTransferBytes, read, new aspen::BlobReader(std::move(reader)), release);
  return send_response(connection, MHD_HTTP_OK, response, "application/x-nix-nar");
}

// The hash in HASH.narinfo, or an empty text.
string narinfo_hash(const string& path) {
  return path.size() == 40 && path.ends_with(".narinfo") && is_nix_hash(path.substr(0, 32))
             ? path.substr(0, 32)
             : "";
}

}  // namespace

// One request. The server calls handle() for its head, for each part of its body, and at its end.
struct NixGateway::Exchange {
  NixGateway& gateway;
  string path;  // without the token and the first slash
  bool may_upload = false;
  string body{};
  std::optional<aspen::BlobWriter> archive{};
  unsigned status = MHD_HTTP_OK;
  string problem{};

  void receive(string_view bytes) {
    if (!may_upload)
      throw Error(Code::kPermissionDenied, "uploads need the URL that `aspen ci cache --write` prints");
    const bool is_archive = path.starts_with("nar/") && is_name(path.substr(4), ".-", 128);
    if (!is_archive && narinfo_hash(path).empty())
      throw Error(Code::kNotFound, "the cache holds only narinfos and archives");
    body += bytes;
    if (!is_archive && body.size() > kNarinfoBytesMax)
      throw Error(Code::kInvalidArgument, "a narinfo has at most 256 KiB");
    if (is_archive && !archive) archive = gateway.cache_.upload();
    if (is_archive && (body.size() >= kTransferBytes || bytes.empty()))
      archive->write(std::exchange(body, {})).get();
  }

  void store() {
    receive({});
    const aspen::BlobInfo blob = archive ? archive->finish().get() : aspen::BlobInfo();
    std::unique_lock lock(gateway.mutex_);
    if (!archive) {
      const auto archives = gateway.archives_;
      lock.unlock();
      return gateway.cache_.add(narinfo_hash(path), body, archives);
    }
    if (gateway.archives_.insert_or_assign(path, blob).second) gateway.order_.push_back(path);
    if (gateway.order_.size() <= kRecentArchivesMax) return;
    gateway.archives_.erase(gateway.order_.front());
    gateway.order_.pop_front();
  }

  // An archive is found only under the URL in its narinfo, so Nix uploads one for each path.
  MHD_Result serve(MHD_Connection* connection) const {
    if (path == "nix-cache-info")
      return send_text(connection, MHD_HTTP_OK, "StoreDir: /nix/store\nWantMassQuery: 1\nPriority: 30\n");
    const bool is_archive = path.starts_with("nar/");
    const string hash = is_archive ? path.substr(4, 32) : narinfo_hash(path);
    const std::optional<CachedPath> cached = is_nix_hash(hash) ? gateway.cache_.find(hash) : std::nullopt;
    if (cached && !is_archive) return send_text(connection, MHD_HTTP_OK, cached->narinfo);
    if (cached && path == "nar/" + hash + "-" + cached->digest + ".nar")
      return send_blob(connection, gateway.cache_.open(hash, *cached), cached->size);
    throw Error(Code::kNotFound, "not in the cache");
  }

  MHD_Result handle(MHD_Connection* connection, string_view method, string_view part) {
    try {
      if (status == MHD_HTTP_OK && method == "PUT") {
        part.empty() ? store() : receive(part);
      } else if (status == MHD_HTTP_OK && part.empty()) {
        if (method == "GET" || method == "HEAD") return serve(connection);
        status = MHD_HTTP_METHOD_NOT_ALLOWED;
      }
    } catch (const Error& error) {
      problem = error.what();
      status = error.code == Code::kNotFound           ? MHD_HTTP_NOT_FOUND
               : error.code == Code::kInvalidArgument  ? MHD_HTTP_BAD_REQUEST
               : error.code == Code::kPermissionDenied ? MHD_HTTP_FORBIDDEN
                                                       : MHD_HTTP_SERVICE_UNAVAILABLE;
    } catch (const std::exception& error) {
      problem = error.what();
      status = MHD_HTTP_INTERNAL_SERVER_ERROR;
    }
    if (!part.empty()) return MHD_YES;  // an answer can only follow the whole body
    if (status >= MHD_HTTP_INTERNAL_SERVER_ERROR) warn("the Nix cache: " + problem);
    return send_text(connection, status, problem + "\n");
  }
};

NixGateway::NixGateway(Ledger ledger, const string& address, bool writable, layers::Fd socket)
    : cache_(std::move(ledger)), url_("http://" + listen_on(address, socket)) {
  string random(16, '\0');
  if (getentropy(random.data(), random.size()) != 0) fail_with_errno("cannot get random bytes");
  if (writable) token_ = "/" + layers::to_hex(random);
  const MHD_AccessHandlerCallback answer = [](void* self, MHD_Connection* connection, const char* url,
                                              const char* method, const char*, const char* data, size_t* size,
                                              void** state) {
    if (*state != nullptr)
      return static_cast<Exchange*>(*state)->handle(connection, method, {data, std::exchange(*size, 0)});
    NixGateway& gateway = *static_cast<NixGateway*>(self);
    const string_view path = url;
    const bool has_token = !gateway.token_.empty() && path.starts_with(gateway.token_ + "/");
    const size_t skipped = std::min(path.size(), 1 + (has_token ? gateway.token_.size() : 0));
    *state = new Exchange{gateway, string(path.substr(skipped)), has_token};
    return MHD_YES;
  };
  const MHD_RequestCompletedCallback completed = [](void*, MHD_Connection*, void** state,
                                                    MHD_RequestTerminationCode) {
    delete static_cast<Exchange*>(std::exchange(*state, nullptr));
  };
  daemon_ = MHD_start_daemon(MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_ITC, 0,
                             nullptr, nullptr, answer, this, MHD_OPTION_LISTEN_SOCKET,
                             fcntl(socket.get(), F_DUPFD_CLOEXEC, 0), MHD_OPTION_CONNECTION_LIMIT,
                             kGatewayConnectionsMax, MHD_OPTION_CONNECTION_TIMEOUT, kGatewayIdleSeconds,
                             MHD_OPTION_CONNECTION_MEMORY_LIMIT, size_t{256} << 10U,
                             MHD_OPTION_NOTIFY_COMPLETED, completed, nullptr, MHD_OPTION_END);
  if (daemon_ == nullptr) throw Error(Code::kIo, "cannot start the HTTP server on " + address);
}

NixGateway::~NixGateway() {
  MHD_stop_daemon(daemon_);
}

}  // namespace ci
