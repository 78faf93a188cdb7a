#include "tools/support/streams.h"

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <climits>
#include <csignal>
#include <cstdio>
#include <cstring>
#include <mutex>

#include "tools/support/bytes_text.h"

namespace aspen::tools {
namespace {

std::atomic<int> answer_errno = 0;

// What guard_streams() has replaced.
struct Streams {
  std::FILE* out;
  std::FILE* err;
  sighandler_t on_pipe;
  sighandler_t on_file_size;
} plain_streams;

Streams exchange_streams(const Streams& next) {
  return {std::exchange(stdout, next.out), std::exchange(stderr, next.err),
          std::signal(SIGPIPE, next.on_pipe), std::signal(SIGXFSZ, next.on_file_size)};
}

bool wait_writable(int fd, int timeout_ms) {
  pollfd wanted{fd, POLLOUT, 0};
  return ::poll(&wanted, 1, timeout_ms) > 0;
}

// Returns 0 or an errno. Another process may have made the descriptor non-blocking.
int write_fully(int fd, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(fd, bytes.data(), bytes.size());
    if (written >= 0) {
      bytes.remove_prefix(static_cast<size_t>(written));
    } else if (errno == EAGAIN) {
      wait_writable(fd, -1);
    } else if (errno != EINTR) {
      return errno;
    }
  }
  return 0;
}

ssize_t write_answer(void* /*cookie*/, const char* data, size_t size) {
  if (answer_errno == 0) answer_errno = write_fully(STDOUT_FILENO, {data, size});
  return answer_errno == 0 ? static_cast<ssize_t>(size) : 0;
}

ssize_t write_remark(void* /*cookie*/, const char* data, size_t size) {
  write_fully(STDERR_FILENO, {data, size});
  return static_cast<ssize_t>(size);
}

void replace_stream(std::FILE*& stream, cookie_write_function_t* writer, int buffering) {
  std::FILE* made = fopencookie(nullptr, "w", {nullptr, writer, nullptr, nullptr});
  if (made == nullptr) return;
  (void)std::setvbuf(made, nullptr, buffering, 0);
  stream = made;
}

}  // namespace

void guard_streams() {
  // A data file must not get the number of a closed stream. Opened the wrong way round, the stream still
  // fails.
  for (const int fd : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) {
    if (::fcntl(fd, F_GETFD) < 0) (void)::open("/dev/null", fd == STDIN_FILENO ? O_WRONLY : O_RDONLY);
  }
  plain_streams = exchange_streams({stdout, stderr, SIG_IGN, SIG_IGN});
  replace_stream(stdout, write_answer, ::isatty(STDOUT_FILENO) == 1 ? _IOLBF : _IOFBF);
  replace_stream(stderr, write_remark, _IONBF);
}

int with_plain_streams(const std::function<int()>& run) {
  const Streams guarded = exchange_streams(plain_streams);
  const int status = run();
  if (std::fflush(stdout) != 0) answer_errno = errno;
  exchange_streams(guarded);
  return status;
}

Result<> flush_answer() {
  (void)std::fflush(stdout);
  std::clearerr(stdout);
  const int error = answer_errno.exchange(0);
  if (error == 0) return {};
  return fail_hint(ASPEN_IO, fmt::format("cannot write the answer: {}", std::strerror(error)),
                   "the reader of standard output has ended, or its disk is full; any change was still made");
}

void log_line(std::string_view line) {
  constexpr int kPatienceMs = 50;
  static std::mutex mutex;
  static bool stalled = false;
  const std::lock_guard lock(mutex);
  stalled = !wait_writable(STDERR_FILENO, stalled ? 0 : kPatienceMs);
  // A writable pipe takes PIPE_BUF bytes without blocking.
  if (!stalled) write_fully(STDERR_FILENO, safe_message(line).substr(0, PIPE_BUF - 1) + '\n');
}

}  // namespace aspen::tools
