// Operations, which are waited for or awaited.
#pragma once

#include <algorithm>
#include <coroutine>
#include <map>
#include <stop_token>

#include "origin.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// Resumes the coroutines of one thread when their operations complete. Task::get runs it. A program with an
// event loop of its own calls poll() whenever fd() is readable, with a level or an edge trigger.
class Loop {
 public:
  static Loop& current() {
    // exit() destroys thread-local objects before static ones, which may still hold or run a Task.
    static thread_local Loop* loop = nullptr;
    struct Owner {
      ~Owner() {
        if (loop->idle()) delete std::exchange(loop, nullptr);
      }
    };
    if (loop == nullptr) {
      loop = new Loop();
      static thread_local const Owner owner;
    }
    return *loop;
  }

  int fd() const { return aspen_cq_fd(queue_.handle()); }
  // True if no coroutine of this thread awaits an operation.
  bool idle() const { return waiting_.empty(); }
  // Resumes the coroutines that are ready, after waiting up to `timeout` for the first.
  void poll(Duration timeout = {}) {
    if (timeout > Duration::zero())
      aspen_cq_wait(queue_.handle(), timeout == kForever ? -1 : timeout.count());
    // One at a time, because a resumed coroutine may poll too. The bound keeps busy coroutines from starving
    // the caller.
    aspen_event_t event;
    for (int i = 0; i < 256 && aspen_cq_poll(queue_.handle(), &event, 1) == 1; ++i) {
      if (auto entry = waiting_.extract(event.tag)) {
        const detail::OriginScope scope(std::move(entry.mapped().origin));
        entry.mapped().coroutine.resume();
      }
    }
  }
  template <class Rep, class Period>
  void poll(std::chrono::duration<Rep, Period> timeout) {
    poll(detail::saturated(timeout));
  }
  // From any thread: ends the wait of poll(), or of the next one.
  void wake() const { aspen_cq_post(queue_.handle(), 0); }

  // Awaits the completion of an operation. Its coroutine may be destroyed meanwhile.
  class Completion {
   public:
    explicit Completion(aspen_op_t* op) : op_(op) {}
    Completion(const Completion&) = delete;
    ~Completion() {
      if (loop_ != nullptr) loop_->waiting_.erase(tag_);
    }
    bool await_ready() const { return op_ == nullptr || aspen_op_done(op_) != 0; }
    void await_suspend(std::coroutine_handle<> coroutine) {
      loop_ = &current();
      tag_ = ++loop_->last_tag_;
      detail::check(aspen_op_set_queue(op_, loop_->queue_.handle(), tag_),
                    "the operation is awaited already");
      loop_->waiting_.emplace(tag_, Waiter{coroutine, detail::origin_of_this_coroutine()});
    }
    void await_resume() { loop_ = nullptr; }

   private:
    aspen_op_t* op_;
    Loop* loop_ = nullptr;
    uint64_t tag_ = 0;
  };

 private:
  struct Waiter {
    std::coroutine_handle<> coroutine;
    detail::Origin origin;
  };

  Loop() {
    aspen_cq_t* queue = nullptr;
    detail::check(aspen_cq_new(&queue), "the process is out of file descriptors");
    queue_ = Queue(queue);
  }

  using Queue = detail::Handle<aspen_cq_t, aspen_cq_free>;
  Queue queue_{nullptr};
  std::map<uint64_t, Waiter> waiting_;
  uint64_t last_tag_ = 0;
};

namespace detail {

// From<T>::read(op) is the result of an operation that has succeeded.
template <class T>
struct From;

template <>
struct From<void> {
  static void read(aspen_op_t*) {}
};

// An operation answers with bytes or with a text, never both.
template <>
struct From<std::string> {
  static std::string read(aspen_op_t* op) {
    size_t size = 0;
    const uint8_t* reply = aspen_op_reply(op, &size);
    return size != 0 ? to_bytes(reply, size) : aspen_op_text(op);
  }
};

template <class Record>
struct From<std::vector<Record>> {
  static std::vector<Record> read(aspen_op_t* op) {
    size_t count = 0;
    const auto* records = From<Record>::list(op, &count);
    std::vector<Record> result;
    result.reserve(count);
    for (size_t i = 0; i < count; ++i) result.push_back(From<Record>::convert(*records[i]));
    return result;
  }
};

// What an Op is whatever its result: an operation of aspen.h, or the reason why none was made.
class Pending : public Handle<aspen_op_t, aspen_op_free> {
 public:
  explicit Pending(aspen_op_t* op) : Handle(op) {}
  explicit Pending(const Error& refusal) : Handle(nullptr), refusal_(refusal) {}

  bool done() const { return handle() == nullptr || aspen_op_done(handle()) != 0; }
  // False if `timeout` passes first; the operation then continues.
  bool wait_for(Duration timeout) const {
    const int64_t timeout_ns = timeout == kForever ? -1 : std::max<int64_t>(timeout.count(), 0);
    return handle() == nullptr || aspen_op_wait(handle(), timeout_ns) == ASPEN_OK;
  }
  template <class Rep, class Period>
  bool wait_for(std::chrono::duration<Rep, Period> timeout) const {
    return wait_for(saturated(timeout));
  }
  // From any thread. It still completes: with kCancelled or, if this came too late, with its result.
  void cancel() const { aspen_op_cancel(handle()); }
  // `co_await op.completion()` does not throw the operation's error; read op.result() after it.
  Loop::Completion completion() const& { return Loop::Completion(handle()); }
  void completion() && = delete;

 protected:
  std::optional<Error> wait() const {
    if (handle() == nullptr) return refusal_.value_or(Error(Code::kInvalidArgument, "the Op was moved from"));
    wait_for(kForever);
    if (aspen_op_status(handle()) == ASPEN_OK) return std::nullopt;
    return Error(handle());
  }

 private:
  std::optional<Error> refusal_;
};

// `call(arguments, &op)` calls a function of aspen.h that makes an operation.
template <class Call>
Pending start(Call call) {
  try {
    Arguments arguments;
    aspen_op_t* op = nullptr;
    check(call(arguments, &op), "the handle is empty: it was moved from, or belongs to a parent process");
    return Pending(op);
  } catch (const Error& refusal) {
    return Pending(refusal);
  }
}

// GCC 12 destroys an aggregate twice, such as an options struct, if it is a temporary of an expression that
// awaits. Refusing to await temporaries there turns that into a compile error.
template <class T>
constexpr void allow_awaiting_a_temporary() {
#if defined(__GNUC__) && !defined(__clang__) && __GNUC__ < 13
  static_assert(sizeof(T*) == 0, "GCC 12 miscompiles this; write `auto op = ...; co_await op;`");
#endif
}

}  // namespace detail

// An operation that is under way. get() and co_await give its value or throw its Error; result() gives
// either. A handle, such as a Node, is given only once. Destroying an Op cancels it. A read of a stream then
// leaves its items to the next one, unless done(), wait_for() or an await had shown it to be complete.
template <class T = void>
class [[nodiscard("destroying an Op cancels it; call get(), or co_await it")]] Op : public detail::Pending {
 public:
  Op(detail::Pending&& pending) : Pending(std::move(pending)) {}

  T get() const {
    if (const std::optional<Error> error = wait()) throw *error;
    return detail::From<T>::read(handle());
  }

  // A request to stop cancels the operation.
  T get(const std::stop_token& stop) const {
    const std::stop_callback on_stop(stop, [this] { cancel(); });
    return get();
  }

  Result<T> result() const {
    if (const std::optional<Error> error = wait()) return *error;
    if constexpr (std::is_void_v<T>) {
      return {};
    } else {
      return detail::From<T>::read(handle());
    }
  }

  auto operator co_await() const& { return Awaiter(*this); }
  auto operator co_await() && {
    detail::allow_awaiting_a_temporary<T>();
    return Awaiter(*this);
  }

 private:
  struct Awaiter : Loop::Completion {
    explicit Awaiter(const Op& awaited) : Completion(awaited.handle()), op(awaited) {}
    T await_resume() { return Completion::await_resume(), op.get(); }
    const Op& op;
  };
};

}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
