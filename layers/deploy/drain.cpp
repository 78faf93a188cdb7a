#include "layers/deploy/drain.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <csignal>
#include <iterator>
#include <sstream>

#include "layers/deploy/files.hpp"
#include "layers/deploy/program.hpp"
#include "layers/deploy/strays.hpp"
#include "layers/support/defaults.hpp"

namespace deploy {
namespace {

// For a process whose parent has used up the grace period without passing the signal on.
constexpr std::chrono::nanoseconds kLateGraceMax = std::chrono::seconds(5);
constexpr std::array kShells{"sh", "ash", "bash", "busybox", "dash", "ksh", "ksh93", "mksh", "zsh"};

fs::path link_of(pid_t id, const char* name) {
  std::error_code ignored;
  return fs::read_symlink(fs::path("/proc") / std::to_string(id) / name, ignored);
}

bool is_shell(pid_t id) {
  const std::string name = link_of(id, "exe").filename();
  return std::ranges::count(kShells, name.substr(0, name.find(" (deleted)"))) > 0;
}

// The link of a descriptor has the permissions with which it was opened.
bool writes_to(pid_t id, const fs::path& pipe) {
  std::error_code ended, closed;
  for (fs::directory_iterator file("/proc/" + std::to_string(id) + "/fd", ended), end; !ended && file != end;
       file.increment(ended)) {
    if (fs::read_symlink(*file, closed) == pipe &&
        (file->symlink_status(closed).permissions() & fs::perms::owner_write) != fs::perms::none)
      return true;
  }
  return false;
}

// The flags of the process's standard input, if that is /dev/null. Otherwise an empty text.
std::string null_input_flags(pid_t id) {
  if (link_of(id, "fd/0") != "/dev/null") return "";
  std::istringstream lines(text_of("/proc/" + std::to_string(id) + "/fdinfo/0"));
  for (std::string line; std::getline(lines, line);) {
    if (line.starts_with("flags:")) return line;
  }
  return "";
}

// A shell opens /dev/null for a command with `&`. That still shows after the command has set its own signal
// handlers, as nginx and Node.js do.
bool has_own_null_input(pid_t command, pid_t shell) {
  const std::string flags = null_input_flags(command);
  return !flags.empty() && flags != null_input_flags(shell);
}

}  // namespace

std::optional<ProcessStat> ProcessStat::parse(const std::string& stat) {
  // Counted from the field after the name; see proc_pid_stat(5).
  constexpr size_t kState = 0, kParent = 1, kGroup = 2, kThreads = 17, kStarted = 19, kIgnored = 30;
  constexpr uint64_t kKeyboard = 1U << (SIGINT - 1U) | 1U << (SIGQUIT - 1U);
  std::istringstream rest(stat.substr(stat.rfind(')') + 1));
  const std::vector<std::string> fields(std::istream_iterator<std::string>(rest), {});
  if (fields.size() <= kIgnored || (fields[kState] == "Z" && fields[kThreads] == "1")) return std::nullopt;
  const auto number = [&](size_t field) { return std::strtoull(fields[field].c_str(), nullptr, 10); };
  return ProcessStat{.parent = static_cast<pid_t>(number(kParent)),
                     .group = static_cast<pid_t>(number(kGroup)),
                     .started = number(kStarted),
                     .ignores_keyboard = (number(kIgnored) & kKeyboard) == kKeyboard};
}

std::optional<ProcessStat> ProcessStat::of(pid_t id) {
  return parse(text_of("/proc/" + std::to_string(id) + "/stat"));
}

Drain::Drain(pid_t root, std::string mark, std::chrono::nanoseconds grace)
    : root_(root),
      mark_(std::move(mark)),
      is_top_down_(layers::has_default("launcher_stop", "top_down")),
      kill_at_(Clock::now() + grace),
      kill_rest_at_(is_top_down_ ? kill_at_ + std::min(grace, kLateGraceMax) : kill_at_) {}

std::chrono::nanoseconds Drain::time_left() const {
  return kill_rest_at_ - Clock::now();
}

Drain::Processes Drain::find_processes() const {
  Processes all;
  const rlim_t tag = tag_of(mark_);
  for (const pid_t id : process_ids()) {
    if (!has_tag(id, tag) && (root_ == 0 || getpgid(id) != root_)) continue;
    const std::optional<ProcessStat> process = ProcessStat::of(id);
    if (process && process->group != getpgrp() && kill(id, 0) == 0) all.emplace(id, *process);
  }
  return all;
}

// Of `server | logger`, only the server: the logger ends with its input.
std::vector<pid_t> Drain::without_loggers(std::vector<pid_t> ids, const Processes& all) {
  std::erase_if(ids, [&all](pid_t id) {
    const fs::path input = link_of(id, "fd/0");
    const auto feeds = [&](const auto& other) { return other.first != id && writes_to(other.first, input); };
    return input.string().starts_with("pipe:") && std::ranges::any_of(all, feeds);
  });
  return ids;
}

std::vector<pid_t> Drain::foreground_of(pid_t shell, const Processes& all) {
  std::vector<pid_t> commands;
  for (const auto& [id, process] : all) {
    if (process.parent != shell || has_own_null_input(id, shell)) continue;
    if (!process.ignores_keyboard || all.at(shell).ignores_keyboard) commands.push_back(id);
  }
  return without_loggers(commands, all);
}

void Drain::terminate(pid_t id, const Processes& all) {
  if (!signalled_.emplace(id, all.at(id)).second) return;
  const std::vector<pid_t> commands = is_shell(id) ? foreground_of(id, all) : std::vector<pid_t>();
  kill(id, SIGTERM);  // first, or the script would go on to its next command
  for (const pid_t command : commands) terminate(command, all);
}

void Drain::warn_of_unsignalled() const {
  const std::string hint = layers::release_hint("sent it to all processes at once");
  const auto was_kept_waiting = [this](const auto& each) {
    return signalled_.contains(each.second.parent) && !signalled_.contains(each.first);
  };
  static std::atomic_flag warned;
  if (!hint.empty() && std::ranges::any_of(find_processes(), was_kept_waiting) && !warned.test_and_set())
    log_line("the program used up its grace period, and its child processes may not have had SIGTERM" + hint);
}

bool Drain::poll() {
  if (!is_top_down_) return false;
  std::erase_if(signalled_, [](const auto& each) {
    const std::optional<ProcessStat> now = ProcessStat::of(each.first);
    return !now || now->started != each.second.started;
  });
  if (Clock::now() >= kill_at_) {
    warn_of_unsignalled();
    for (const auto& [id, process] : signalled_) kill(id, SIGKILL);
    return false;
  }
  if (!signalled_.empty()) return true;
  const Processes all = find_processes();
  // The daemons that the program has started may serve it, so they wait too.
  const bool root_first = !std::exchange(began_, true) && all.contains(root_);
  std::vector<pid_t> top;
  for (const auto& [id, process] : all) {
    if (root_first ? id == root_ : !all.contains(process.parent)) top.push_back(id);
  }
  if (std::vector<pid_t> first = without_loggers(top, all); !first.empty()) top = std::move(first);
  for (const pid_t id : top) terminate(id, all);
  for (const auto& [id, process] : all) kill(id, SIGCONT);
  return !all.empty();
}

}  // namespace deploy
