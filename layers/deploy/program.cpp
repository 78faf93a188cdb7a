#include "layers/deploy/program.hpp"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <sstream>

#include "layers/deploy/drain.hpp"
#include "layers/deploy/strays.hpp"
#include "layers/support/basics.hpp"
#include "layers/support/text.hpp"

namespace deploy {
namespace {

constexpr size_t kKeptOutputBytes = 64 << 10, kLastWordsBytes = 600;
constexpr const char* kBootId = "/proc/sys/kernel/random/boot_id";
constexpr Milliseconds kPollPause(layers::ProcessTree::kPollMs), kRestartPauseMin(1000),
    kRestartPauseMax(30'000);

}  // namespace

void log_line(const std::string& text) {
  layers::write_all(STDERR_FILENO, "aspen deploy: " + layers::safe_message(text) + "\n");
}

std::string last_words(std::string_view output) {
  std::string text(output.substr(0, output.find_last_not_of(" \r\n") + 1));
  std::ranges::replace(text, '\n', ' ');
  text = layers::safe_message(text);  // first, because half of a ticket would not be recognised
  if (text.size() > kLastWordsBytes) text = "..." + text.substr(text.size() - kLastWordsBytes);
  return text.empty() ? "" : ": " + text;
}

Program::Program(layers::Spawn spawn, const fs::path& record, layers::ProcessTree::Options tree)
    : spawn_(std::move(spawn)), tree_(std::move(tree)) {
  // A full disk must not keep the program from starting. The end of its input says that it has been tagged.
  // The input is also opened for writing, so that a drain can tell it from that of a background command.
  const std::string script =
      std::string("cat /proc/$$/stat ") + kBootId +
      R"( >"$RECORD"; read -r RECORD; unset RECORD; export "$1"; shift; exec "$@" <>/dev/null)";
  spawn_.arguments.insert(spawn_.arguments.begin(), {"/bin/sh", "-c", script, "launch", tree_.mark});
  spawn_.environment["RECORD"] = record;
  spawn_.input = layers::kPipe;
  spawn_.own_group = true;
  thread_ = std::thread([this] { supervise(); });
}

Program::Status Program::status() const {
  const std::lock_guard lock(mutex_);
  return status_;
}

void Program::keep_running() {
  const std::lock_guard lock(mutex_);
  restarts_ = true;
  changed_.notify_all();
}

void Program::stop(Milliseconds grace) {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    kill_at_ = Clock::now() + grace;
    changed_.notify_all();
  }
  thread_.join();
}

void Program::supervise() {
  for (Milliseconds pause = kRestartPauseMin;; pause = std::min(2 * pause, kRestartPauseMax)) {
    const Clock::time_point began = Clock::now();
    std::string ending;
    try {
      ending = run_once();
    } catch (const std::exception& error) {
      ending = std::string("did not start: ") + error.what();
    }
    if (Clock::now() - began > kRestartPauseMax) pause = kRestartPauseMin;
    std::unique_lock lock(mutex_);
    status_ = {.exits = status_.exits + 1, .last_exit = ending};
    changed_.wait(lock, [this] { return kill_at_ || restarts_; });
    if (kill_at_) return;
    log_line("the program has ended; it restarts in " + std::to_string(pause.count() / 1000) + " s");
    if (changed_.wait_for(lock, pause, [this] { return kill_at_.has_value(); })) return;
  }
}

std::string Program::run_once() {
  const int64_t started_ms = layers::unix_ms();
  layers::Process process(spawn_);
  tag_process(process.pid(), tree_.mark);
  process.input.close();
  output_.clear();
  errors_.clear();
  layers::ProcessTree tree(process.pid(), tree_);
  std::optional<Drain> drain;
  while (tree.poll()) {
    relay(process, kPollPause);
    const std::lock_guard lock(mutex_);
    status_.pid = process.pid();
    status_.started_ms = started_ms;
    if (status_.first_line.empty()) status_.first_line = output_.substr(0, output_.find('\n') + 1);
    if (tree.stopping()) continue;
    if (kill_at_ && !drain) drain.emplace(process.pid(), tree_.mark, *kill_at_ - Clock::now());
    if (drain && !drain->poll()) tree.stop(drain->time_left());
    // Whatever it leaves behind would hold its ports and files.
    if (!drain && process.wait_for({})) tree.stop({});
  }
  const int status = process.wait();
  end_strays(tree_.mark, drain ? drain->time_left() : Milliseconds(0));
  for (int i = 0; i < 16 && relay(process, Milliseconds(0));) ++i;
  if (tree.out_of_memory())
    return "ran out of its " + std::to_string(tree_.memory_bytes >> 20U) +
           " MiB of memory; raise the launcher's --memory";
  return (process.fatal_signal() != 0 ? "was ended by signal " + std::to_string(process.fatal_signal())
                                      : "exited with status " + std::to_string(status)) +
         last_words(errors_);
}

bool Program::relay(layers::Process& process, Milliseconds patience) {
  std::array<pollfd, 2> pipes{{{process.output.get(), POLLIN, 0}, {process.errors.get(), POLLIN, 0}}};
  if (poll(pipes.data(), pipes.size(), static_cast<int>(patience.count())) <= 0) return false;
  for (const bool is_errors : {false, true}) {
    if (pipes.at(is_errors ? 1 : 0).revents == 0) continue;
    layers::Fd& pipe = is_errors ? process.errors : process.output;
    std::array<char, 65536> buffer;
    const ssize_t count = read(pipe.get(), buffer.data(), buffer.size());
    if (count == 0) pipe.close();
    if (count <= 0) continue;
    const std::string_view bytes(buffer.data(), static_cast<size_t>(count));
    layers::write_all(is_errors ? STDERR_FILENO : STDOUT_FILENO, bytes);
    if (is_errors) errors_ += bytes;
    if (!is_errors && output_.size() < kKeptOutputBytes) output_ += bytes;
  }
  if (errors_.size() > 2 * kKeptOutputBytes) errors_.erase(0, errors_.size() - kKeptOutputBytes);
  return true;
}

void Program::end_orphan(const fs::path& record, const layers::ProcessTree::Options& options,
                         Milliseconds grace) {
  const std::string recorded = text_of(record);
  pid_t pid = 0;
  std::istringstream(recorded) >> pid;
  const std::optional<ProcessStat> then = ProcessStat::parse(recorded), now = ProcessStat::of(pid);
  const bool runs =
      pid > 1 && then && now && then->started == now->started && recorded.ends_with(text_of(kBootId));
  if (runs) log_line("stopping process " + std::to_string(pid) + ", which an earlier launcher left running");
  Drain drain(runs ? pid : 0, options.mark, grace);
  while (drain.poll()) std::this_thread::sleep_for(kPollPause);
  layers::ProcessTree tree(runs ? pid : 0, options);
  tree.stop(drain.time_left());
  while (tree.poll()) std::this_thread::sleep_for(kPollPause);
  end_strays(options.mark, drain.time_left());
}

}  // namespace deploy
