// Serves a NixCache by the HTTP protocol of Nix's binary caches.
//
// Reading needs only a store path's hash. Uploading needs the random part of upload_url(), because other
// users of the machine can reach the port too.
#pragma once

#include "layers/ci/nix_cache.hpp"
#include "layers/support/http_server.hpp"

namespace ci {

class NixGateway : layers::HttpHandler {
 public:
  // Listens on HOST:PORT, with `socket` if there is one.
  NixGateway(Ledger ledger, const string& address, bool writable, layers::Fd socket = layers::Fd());

  const string& url() const { return url_; }
  string upload_url() const { return url_ + token_; }

 private:
  class Upload;

  std::unique_ptr<layers::HttpUpload> upload(const layers::HttpRequest& request) override;
  layers::HttpResponse answer(const layers::HttpRequest& request) override;
  bool has_token(const layers::HttpRequest& request) const;
  // Without the token and the first slash.
  string path_of(const layers::HttpRequest& request) const;
  layers::HttpResponse serve(const string& path) const;

  const NixCache cache_;
  string url_;
  string token_;  // with a leading slash; empty if uploads are refused
  std::mutex mutex_;
  std::map<string, aspen::BlobInfo> archives_;  // recent uploads, by URL
  std::deque<string> order_;                    // their URLs, oldest first
  layers::HttpServer server_;                   // last, so that its handlers end first
};

}  // namespace ci
