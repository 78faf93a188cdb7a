#include "signal_wait.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <optional>
#include <utility>

#include "gil.h"

namespace aspen::python {
namespace {

pybind11::handle wake_up_setter;  // signal.set_wakeup_fd; Python 3.11 does not export the C function

// Returns the previous one. Returns nothing if `fd` is closed, or this is not Python's main thread.
std::optional<int> set_wake_up_fd(int fd) {
  const auto previous =
      pybind11::reinterpret_steal<pybind11::object>(PyObject_CallFunction(wake_up_setter.ptr(), "i", fd));
  if (previous) return static_cast<int>(PyLong_AsLong(previous.ptr()));
  PyErr_Clear();
  return std::nullopt;
}

// Python's wake-up descriptor for as long as it exists. A signal handler that waits nests another one.
class WakeUpPipe {
 public:
  WakeUpPipe() : outer_(std::exchange(innermost_, this)) {
    if (pipe2(ends_.data(), O_CLOEXEC | O_NONBLOCK) == 0) previous_ = set_wake_up_fd(ends_[1]);
  }
  ~WakeUpPipe() {
    give_back(true);
    innermost_ = outer_;
  }
  WakeUpPipe(const WakeUpPipe&) = delete;
  WakeUpPipe& operator=(const WakeUpPipe&) = delete;

  // Negative if it could not be set.
  int fd() const { return previous_ ? ends_[0] : -1; }

  static void after_fork() {
    for (; innermost_ != nullptr; innermost_ = innermost_->outer_) innermost_->give_back(false);
  }

 private:
  void give_back(bool with_signals) {
    if (ends_[0] < 0) return;
    if (previous_) {
      const std::optional<int> current = set_wake_up_fd(*previous_);
      if (!current) {  // the program has closed its descriptor
        set_wake_up_fd(-1);
      } else if (current != ends_[1]) {  // a signal handler has set its own
        set_wake_up_fd(*current);
      }
      char signal = 0;
      while (with_signals && *previous_ >= 0 && read(ends_[0], &signal, 1) == 1) {
        if (write(*previous_, &signal, 1) != 1) break;
      }
    }
    for (int& end : ends_) close(std::exchange(end, -1));
  }

  inline static WakeUpPipe* innermost_ = nullptr;
  WakeUpPipe* outer_;
  std::array<int, 2> ends_ = {-1, -1};
  std::optional<int> previous_;
};

void run_signal_handlers() {
  if (PyErr_CheckSignals() != 0) throw pybind11::error_already_set();
}

bool sleep_once(int fd, int64_t timeout_ns) {
  WakeUpPipe signals;
  run_signal_handlers();  // of signals that came before the pipe
  if (signals.fd() < 0) timeout_ns = std::min(timeout_ns, kSignalSliceNs);
  std::array<pollfd, 2> watched = {{{fd, POLLIN, 0}, {signals.fd(), POLLIN, 0}}};
  const timespec limit{timeout_ns / 1'000'000'000, timeout_ns % 1'000'000'000};
  const GilReleased released;
  return ppoll(watched.data(), watched.size(), &limit, nullptr) > 0 && watched[0].revents != 0;
}

}  // namespace

bool wait_readable(int fd, int64_t timeout_ns) {
  const auto start = std::chrono::steady_clock::now();
  const int64_t total_ns = timeout_ns < 0 ? INT64_MAX : timeout_ns;
  for (int64_t left_ns = total_ns; left_ns >= 0;) {
    if (sleep_once(fd, left_ns)) return true;
    run_signal_handlers();
    left_ns = total_ns - std::chrono::nanoseconds(std::chrono::steady_clock::now() - start).count();
  }
  return false;
}

void bind_signal_wait(pybind11::module_& module) {
  wake_up_setter = pybind11::getattr(pybind11::module_::import("_signal"), "set_wakeup_fd").release();
  pybind11::module_::import("os").attr("register_at_fork")(
      pybind11::arg("after_in_child") = pybind11::cpp_function(&WakeUpPipe::after_fork));
  module.def("wait_readable", &wait_readable);
}

}  // namespace aspen::python
