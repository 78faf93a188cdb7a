#include "core/rt/window.h"

#include "core/base/buggify.h"

namespace aspen::rt {

bool Window::has_space() const {
  if (count_ == 0) return true;
  return bytes_ < limits_.bytes && count_ < limits_.count && !ASPEN_BUGGIFY("rt-window-shrinks");
}

Window::Permit Window::admit(size_t bytes) {
  bytes_ += bytes;
  ++count_;
  return {this, Leave{bytes}};
}

Window::Permit Window::try_enter(size_t bytes) {
  return waiting_.empty() && has_space() ? admit(bytes) : Permit();
}

Task<Result<Window::Permit>> Window::enter(Cx& cx, size_t bytes, std::optional<uint64_t> flow) {
  if (Permit permit = try_enter(bytes)) co_return permit;
  Oneshot<Permit> admitted;
  const uint64_t key = ++last_key_;
  waiting_.push({bytes, &admitted}, bytes, {key, flow, cx.deadline()}, cx.now());
  Result<Permit> permit = co_await admitted.recv(cx);
  if (permit && !cx.cancelled()) co_return permit;
  waiting_.remove(key);
  const Error why = permit ? cx.checkpoint().error() : permit.error();
  co_return std::unexpected(
      Error(why.code, Applied::NO,
            fmt::format("{}; this node's window for {} was full, with {} more waiting; do less at once",
                        why.message, what_, waiting_.size())));
}

void Window::leave(size_t bytes) {
  bytes_ -= bytes;
  --count_;
  while (!waiting_.empty() && has_space()) {
    const Entrant next = waiting_.pop(executor_.now());
    next.admitted->set(admit(next.bytes));
  }
}

}  // namespace aspen::rt
