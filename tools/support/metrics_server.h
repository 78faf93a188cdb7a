// The HTTP server of `aspen node --metrics-listen`: /metrics, /healthz and /readyz.
//
// Thread safety: its methods belong to the main thread; each connection has a thread of its own.
#pragma once

#include <atomic>
#include <shared_mutex>

#include "tools/support/client.h"

struct MHD_Daemon;

namespace aspen::tools {

// The result of an operation that returns bytes.
std::string_view reply_text(const Op& op);

class MetricsServer {
 public:
  struct Page {
    unsigned status;
    std::string text;
  };

  MetricsServer() = default;
  ~MetricsServer();

  // `address` is HOST:PORT, or :PORT for every IPv4 address. Returns it as bound.
  Result<std::string> listen(const std::string& address);
  // Null while the node opens and closes. Waits for the requests that use the previous one.
  void attach(aspen_node_t* node);
  Page get(std::string_view path);

 private:
  MHD_Daemon* daemon_ = nullptr;
  std::shared_mutex users_;
  std::atomic<aspen_node_t*> node_ = nullptr;
};

}  // namespace aspen::tools
