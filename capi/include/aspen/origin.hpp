// Who starts operations: the running handler and coroutine, as aspen_set_origin takes them.
#pragma once

#include <atomic>
#include <memory>

#include "values.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {
namespace detail {

struct Origin {
  uint64_t handler = 0;
  uint64_t task = 0;  // 0: the thread
  std::shared_ptr<aspen_lifetime_t> lifetime{};
};

inline Origin& current_origin() {
  static thread_local Origin origin;
  return origin;
}

// Returns the previous one.
inline Origin set_origin(Origin origin) {
  aspen_set_origin(origin.handler, origin.task, origin.lifetime.get());
  return std::exchange(current_origin(), std::move(origin));
}

inline Origin origin_of_new_coroutine() {
  static std::atomic<uint64_t> last{10'000'000};  // above all ids of threads
  Origin origin = current_origin();
  origin.task = ++last;
  return origin;
}

// What a coroutine that suspends now resumes with. One that is no Task has had no number so far.
inline Origin origin_of_this_coroutine() {
  return current_origin().task != 0 ? current_origin() : origin_of_new_coroutine();
}

class OriginScope {
 public:
  explicit OriginScope(Origin origin) : previous_(set_origin(std::move(origin))) {}
  explicit OriginScope(uint64_t handler) : OriginScope(Origin{handler}) {}
  OriginScope(const OriginScope&) = delete;
  ~OriginScope() { set_origin(std::move(previous_)); }

 private:
  Origin previous_;
};

}  // namespace detail

// Calls `work`, whose operations and Tasks do not belong to the running handler, and may outlive its call.
template <class Work>
decltype(auto) detached(Work&& work) {
  const detail::OriginScope scope(detail::Origin{0, detail::current_origin().task});
  return std::forward<Work>(work)();
}

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
