// A coroutine type for programs that have none. Any other can await an Op too, if its thread runs the Loop.
#pragma once

#include <exception>

#include "op.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {
namespace detail {

template <class T>
struct Returned {
  void return_value(T returned) { value.emplace(std::move(returned)); }
  T take() { return std::move(*value); }
  std::optional<T> value;
};

template <>
struct Returned<void> {
  void return_void() {}
  void take() {}
};

}  // namespace detail

// Like an Op, a Task starts at once, is waited for or awaited, and is cancelled by its destruction. Its value
// is taken once.
//
//   aspen::Task<std::string> greet(aspen::Node node) {
//     auto call = node.rpc_call("words.echo", "hello");
//     co_return (co_await call).data;
//   }
//
// Thread safety: none; it belongs to the thread that started it.
template <class T = void>
class [[nodiscard("destroying a Task cancels it; call get(), or co_await it")]] Task {
 public:
  struct promise_type : detail::Returned<T> {
    // Runs the body up to its first wait, under its own origin.
    struct Initial : std::suspend_always {
      void await_suspend(std::coroutine_handle<> self) {
        const detail::OriginScope scope(detail::origin_of_new_coroutine());
        self.resume();
      }
    };
    struct Final : std::suspend_always {
      std::coroutine_handle<> await_suspend(std::coroutine_handle<promise_type> self) noexcept {
        return self.promise().continuation;
      }
    };
    Task get_return_object() { return Task(std::coroutine_handle<promise_type>::from_promise(*this)); }
    Initial initial_suspend() { return {}; }
    Final final_suspend() noexcept { return {}; }
    void unhandled_exception() { exception = std::current_exception(); }

    std::coroutine_handle<> continuation = std::noop_coroutine();
    std::exception_ptr exception;
  };

  Task(Task&& other) noexcept : coroutine_(std::exchange(other.coroutine_, nullptr)) {}
  Task& operator=(Task other) noexcept {
    std::swap(coroutine_, other.coroutine_);
    return *this;
  }
  ~Task() {
    if (coroutine_) coroutine_.destroy();
  }

  bool done() const { return coroutine_.done(); }

  // Runs this thread's coroutines until this one has ended.
  T get() {
    while (!done()) {
      if (Loop::current().idle()) {
        throw Error(Code::kInvalidArgument,
                    "the task awaits no operation of this thread, so get() cannot end");
      }
      Loop::current().poll(kForever);
    }
    if (coroutine_.promise().exception) std::rethrow_exception(coroutine_.promise().exception);
    return coroutine_.promise().take();
  }

  auto operator co_await() & { return Awaiter(*this); }
  auto operator co_await() && {
    detail::allow_awaiting_a_temporary<T>();
    return Awaiter(*this);
  }

 private:
  struct Awaiter {
    explicit Awaiter(Task& awaited) : task(awaited) {}
    Awaiter(const Awaiter&) = delete;
    // The task may outlive a coroutine that is destroyed while it awaits.
    ~Awaiter() { task.coroutine_.promise().continuation = std::noop_coroutine(); }
    bool await_ready() const { return task.done(); }
    void await_suspend(std::coroutine_handle<> caller) {
      task.coroutine_.promise().continuation = caller;
      origin = detail::origin_of_this_coroutine();
    }
    T await_resume() {
      // Without a number it was not the Loop that resumed the task, and nobody would undo this.
      if (origin.task != 0 && detail::current_origin().task != 0) detail::set_origin(std::move(origin));
      return task.get();
    }
    Task& task;
    detail::Origin origin;
  };

  explicit Task(std::coroutine_handle<promise_type> coroutine) : coroutine_(coroutine) {}

  std::coroutine_handle<promise_type> coroutine_;
};

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
