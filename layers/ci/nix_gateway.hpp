// Serves a NixCache by the HTTP protocol of Nix's binary caches.
//
// Reading needs only a store path's hash. Uploading needs the random part of upload_url(), because other
// users of the machine can reach the port too.
#pragma once

#include "layers/ci/nix_cache.hpp"
#include "layers/support/process.hpp"

struct MHD_Daemon;

namespace ci {

class NixGateway {
 public:
  // Listens on HOST:PORT, with `socket` if there is one.
  NixGateway(Ledger ledger, const string& address, bool writable, layers::Fd socket = layers::Fd());
  NixGateway(const NixGateway&) = delete;
  ~NixGateway();

  const string& url() const { return url_; }
  string upload_url() const { return url_ + token_; }

 private:
  struct Exchange;

  const NixCache cache_;
  string url_;
  string token_;  // with a leading slash; empty if uploads are refused
  std::mutex mutex_;
  std::map<string, aspen::BlobInfo> archives_;  // recent uploads, by URL
  std::deque<string> order_;                    // their URLs, oldest first
  MHD_Daemon* daemon_ = nullptr;
};

}  // namespace ci
