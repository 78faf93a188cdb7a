#include "core/node/system_platform.h"

#include <thread>

#include "core/journal/posix_directory.h"
#include "core/node/data_dir.h"
#include "core/node/key_file.h"
#include "core/rt/blocking.h"
#include "core/store/rocks_process.h"

namespace aspen::node {

Result<std::unique_ptr<Home>> SystemPlatform::open_home(const std::string& dir) {
  ASPEN_CHECK(store::claim_rocksdb());
  return DataDir::open(dir);
}

Result<std::unique_ptr<journal::Directory>> SystemPlatform::open_folder(const std::string& path,
                                                                        bool create) {
  return create ? journal::PosixDirectory::at(path) : journal::PosixDirectory::existing(path);
}

Result<std::unique_ptr<KeyFile>> SystemPlatform::open_key_file(const std::string& path) {
  return node::open_key_file(path);
}

Result<std::unique_ptr<net::Endpoint>> SystemPlatform::open_endpoint(net::EndpointOptions options) {
  // A child that is just starting may hold the port of a node that has closed.
  constexpr int kRetries = 20;
  for (int retry = 0;; ++retry) {
    auto endpoint = net::Endpoint::open(loop_, options);
    if (endpoint || endpoint.error().code != Code::IN_USE || retry == kRetries) return endpoint;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
}

std::unique_ptr<rt::Lane> SystemPlatform::open_lane(LaneUse) {
  return std::make_unique<rt::ThreadLane>(loop_);
}

}  // namespace aspen::node
