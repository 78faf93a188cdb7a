#include "layers/ci/nix_gateway.hpp"

#include "layers/support/basics.hpp"

namespace ci {
namespace {

constexpr layers::HttpLimits kGatewayLimits{.connections = 64, .idle_seconds = 60, .buffer_bytes = 256 << 10};
constexpr size_t kNarinfoBytesMax = 256 << 10;
constexpr size_t kRecentArchivesMax = 4096;
constexpr size_t kTransferBytes = 1 << 20;

layers::HttpResponse typed_response(unsigned status, string body, const char* type = "text/plain") {
  return {status, {{"Content-Type", type}, {"X-Content-Type-Options", "nosniff"}}, std::move(body)};
}

layers::HttpResponse failure_response(const std::exception& failure) {
  const auto* error = dynamic_cast<const Error*>(&failure);
  const unsigned status = error == nullptr                         ? 500
                          : error->code == Code::kNotFound         ? 404
                          : error->code == Code::kInvalidArgument  ? 400
                          : error->code == Code::kPermissionDenied ? 403
                                                                   : 503;
  if (status >= 500) warn(string("the Nix cache: ") + failure.what());
  return typed_response(status, string(failure.what()) + "\n");
}

layers::HttpResponse archive_response(aspen::BlobReader source, uint64_t size) {
  layers::HttpResponse response = typed_response(200, "", "application/x-nix-nar");
  response.size = size;
  response.more = [reader = std::make_shared<aspen::BlobReader>(std::move(source)),
                   offset = uint64_t{0}]() mutable -> std::optional<string> {
    aspen::Result<string> part = reader->read(offset, kTransferBytes).result();
    if (!part || part->empty()) return std::nullopt;
    offset += part->size();
    return std::move(*part);
  };
  return response;
}

// The hash in HASH.narinfo, or an empty text.
string narinfo_hash(const string& path) {
  return path.size() == 40 && path.ends_with(".narinfo") && is_nix_hash(path.substr(0, 32))
             ? path.substr(0, 32)
             : "";
}

}  // namespace

class NixGateway::Upload : public layers::HttpUpload {
 public:
  Upload(NixGateway& gateway, string path, bool allowed)
      : gateway_(gateway), path_(std::move(path)), allowed_(allowed) {}

  // An answer can only follow the whole body.
  void receive(string_view part) override {
    try {
      if (!failure_) add(part);
    } catch (const std::exception& error) {
      failure_ = failure_response(error);
    }
  }

  layers::HttpResponse finish() override {
    try {
      if (!failure_) store();
    } catch (const std::exception& error) {
      failure_ = failure_response(error);
    }
    return failure_.value_or(typed_response(200, "\n"));
  }

 private:
  void add(string_view bytes) {
    if (!allowed_)
      throw Error(Code::kPermissionDenied, "uploads need the URL that `aspen ci cache --write` prints");
    const bool is_archive = path_.starts_with("nar/") && is_name(path_.substr(4), ".-", 128);
    if (!is_archive && narinfo_hash(path_).empty())
      throw Error(Code::kNotFound, "the cache holds only narinfos and archives");
    body_ += bytes;
    if (!is_archive && body_.size() > kNarinfoBytesMax)
      throw Error(Code::kInvalidArgument, "a narinfo has at most 256 KiB");
    if (is_archive && !archive_) archive_ = gateway_.cache_.upload();
    if (is_archive && (body_.size() >= kTransferBytes || bytes.empty()))
      archive_->write(std::exchange(body_, {})).get();
  }

  void store() {
    add({});
    const aspen::BlobInfo blob = archive_ ? archive_->finish().get() : aspen::BlobInfo();
    std::unique_lock lock(gateway_.mutex_);
    if (!archive_) {
      const auto archives = gateway_.archives_;
      lock.unlock();
      return gateway_.cache_.add(narinfo_hash(path_), body_, archives);
    }
    if (gateway_.archives_.insert_or_assign(path_, blob).second) gateway_.order_.push_back(path_);
    if (gateway_.order_.size() <= kRecentArchivesMax) return;
    gateway_.archives_.erase(gateway_.order_.front());
    gateway_.order_.pop_front();
  }

  NixGateway& gateway_;
  const string path_;
  const bool allowed_;
  string body_;
  std::optional<aspen::BlobWriter> archive_;
  std::optional<layers::HttpResponse> failure_;
};

NixGateway::NixGateway(Ledger ledger, const string& address, bool writable, layers::Fd socket)
    : cache_(std::move(ledger)), server_(address, std::move(socket)) {
  const string& bound = server_.authority();
  url_ = "http://" + address.substr(0, address.rfind(':')) + bound.substr(bound.rfind(':'));
  if (writable) token_ = "/" + layers::random_hex(16);
  server_.start(*this, kGatewayLimits);
}

bool NixGateway::has_token(const layers::HttpRequest& request) const {
  return !token_.empty() && request.path.starts_with(token_ + "/");
}

string NixGateway::path_of(const layers::HttpRequest& request) const {
  return request.path.substr(std::min(request.path.size(), 1 + (has_token(request) ? token_.size() : 0)));
}

std::unique_ptr<layers::HttpUpload> NixGateway::upload(const layers::HttpRequest& request) {
  if (request.method != "PUT") return nullptr;
  return std::make_unique<Upload>(*this, path_of(request), has_token(request));
}

layers::HttpResponse NixGateway::answer(const layers::HttpRequest& request) {
  if (request.method != "GET" && request.method != "HEAD") return typed_response(405, "\n");
  try {
    return serve(path_of(request));
  } catch (const std::exception& error) {
    return failure_response(error);
  }
}

// An archive is found only under the URL in its narinfo, so Nix uploads one for each path.
layers::HttpResponse NixGateway::serve(const string& path) const {
  if (path == "nix-cache-info")
    return typed_response(200, "StoreDir: /nix/store\nWantMassQuery: 1\nPriority: 30\n");
  const bool is_archive = path.starts_with("nar/");
  const string hash = is_archive ? path.substr(4, 32) : narinfo_hash(path);
  const std::optional<CachedPath> cached = is_nix_hash(hash) ? cache_.find(hash) : std::nullopt;
  if (cached && !is_archive) return typed_response(200, cached->narinfo);
  if (cached && path == "nar/" + hash + "-" + cached->digest + ".nar")
    return archive_response(cache_.open(hash, *cached), cached->size);
  throw Error(Code::kNotFound, "not in the cache");
}

}  // namespace ci
