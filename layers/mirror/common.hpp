// What every part of the layer uses.
#pragma once

#include "layers/support/json.hpp"
#include "layers/support/text.hpp"

namespace mirror {

using namespace std::chrono_literals;
using aspen::Code;
using aspen::Duration;
using aspen::Error;
using aspen::Strings;
using layers::Json;
using std::string;
using std::string_view;
using Clock = std::chrono::steady_clock;

inline constexpr size_t kMiB = 1 << 20;

// A cause that needs a person. The mirror shows it as `stopped`, and seldom tries again.
struct Halt : std::runtime_error {
  using std::runtime_error::runtime_error;
};
// The RPC status with which a source reports a Halt.
inline constexpr uint16_t kHaltStatus = 409;

// The stream cannot continue from its position, so the mirror compares its data with the source's.
struct Reset : std::runtime_error {
  Reset() : std::runtime_error("the mirror must be compared with its source") {}
};

inline void check_stop(const std::stop_token& stop) {
  if (stop.stop_requested()) throw Error(Code::kCancelled, "the mirror's runner is stopping");
}

// False if it was stopped first.
inline bool rest(Duration time, const std::stop_token& stop) {
  return !aspen::Cancellable(stop).wait_cancelled(time);
}

// Can be stopped by itself, and stops with its parent.
class ChildStop {
 public:
  explicit ChildStop(const std::stop_token& parent) : link_(parent, [this] { request(); }) {}
  void request() { source_.request_stop(); }
  std::stop_token token() const { return source_.get_token(); }

 private:
  std::stop_source source_;
  std::stop_callback<std::function<void()>> link_;
};

// Waits for the operation. False if it fails with kNotFound.
template <class T>
bool if_found(const aspen::Op<T>& op) {
  const aspen::Result<T> result = op.result();
  if (!result && result.error().code != Code::kNotFound) throw result.error();
  return static_cast<bool>(result);
}

inline uint64_t number(const Json& object, const char* name) {
  return layers::field<uint64_t>(object, name);
}
inline string text(const Json& object, const char* name) {
  return layers::field<string>(object, name, "");
}
inline string ticked(string_view name) {
  return "`" + layers::display(name, 200) + "`";
}
inline bool overlap(string_view a, string_view b) {
  return a.starts_with(b) || b.starts_with(a);
}
inline bool contains(const Strings& list, string_view item) {
  return std::ranges::find(list, item) != list.end();
}

}  // namespace mirror
