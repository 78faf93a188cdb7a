// Concurrent small requests of one node share an RPC, which costs more than the work that it asks for.
//
// A bundle is one sealed request whose operation is `bundle`. Its body, and its reply, are frames: a length
// of 4 bytes, and a request or a reply as session.hpp describes them. A keeper checks and logs each on its
// own.
#pragma once

#include <deque>

#include "layers/secrets/common.hpp"

namespace secrets {

inline constexpr const char* kBundle = "bundle";
inline constexpr size_t kBundledMax = 64;
// Of a request and of a reply. A keeper replaces a longer reply with kBackpressure, and the client asks
// again.
inline constexpr size_t kBundledBytesMax = 4096;

void append_frame(string& frames, string_view content);
// Empty unless there are 1 to kBundledMax whole frames.
std::vector<string_view> split_frames(string_view frames);

// A caller sends its request at once, unless two are in flight. Then it waits, and the first of those that
// wait sends for all of them.
//
// Thread safety: full.
class Bundler {
 public:
  // Takes requests, and returns as many replies.
  using Send = std::function<std::vector<aspen::Result<string>>(const std::vector<string_view>&)>;

  // Nothing if another caller's attempt failed, or the wait was cut short. The caller then sends it alone.
  std::optional<aspen::Result<string>> call(string request, const std::stop_token& stop,
                                            const Deadline& deadline, const Send& send);

 private:
  struct Waiter;

  bool gets_to_send(const std::shared_ptr<Waiter>& own, const std::stop_token& stop,
                    const Deadline& deadline);
  void pass_on();

  std::mutex mutex_;
  std::deque<std::shared_ptr<Waiter>> waiting_;
  size_t senders_ = 0;
};

}  // namespace secrets
