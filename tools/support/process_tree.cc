#include "tools/support/process_tree.h"

#include <fcntl.h>
#include <linux/kcmp.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <csignal>
#include <filesystem>
#include <set>
#include <sstream>
#include <vector>

namespace aspen::tools {
namespace {

constexpr std::chrono::milliseconds kMeasurePauseMin(100), kMeasurePauseMax(1000);
constexpr int kMeasurePauseFactor = 50;  // so that measuring takes 2% of a processor

// Empty if the process has ended, or may not be inspected.
std::string proc_text(const std::string& path) {
  std::string text;
  const int fd = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (fd < 0) return text;
  std::array<char, 4096> part{};
  for (ssize_t size = 0; (size = ::read(fd, part.data(), part.size())) > 0;)
    text.append(part.data(), static_cast<size_t>(size));
  ::close(fd);
  return text;
}

std::vector<pid_t> proc_ids(const std::string& folder) {
  std::vector<pid_t> ids;
  std::error_code error;
  for (std::filesystem::directory_iterator at(folder, error); !error && at != end(at); at.increment(error)) {
    const std::string name = at->path().filename();
    pid_t id = 0;
    std::from_chars(name.data(), name.data() + name.size(), id);
    if (id > 1) ids.push_back(id);
  }
  return ids;
}

// The sum of some lines of the form "NAME: N kB"; nothing if one is missing.
std::optional<uint64_t> proc_bytes(const std::string& path, std::initializer_list<std::string> names) {
  const std::string text = proc_text(path);
  uint64_t sum = 0;
  for (const std::string& name : names) {
    const size_t at = text.find("\n" + name + ":");
    if (at == std::string::npos) return std::nullopt;
    sum += std::strtoull(&text[at + name.size() + 2], nullptr, 10) << 10U;
  }
  return sum;
}

}  // namespace

ProcessTree::ProcessTree(pid_t root, Options options)
    : root_(root), options_(std::move(options)), measure_at_(Clock::now() + kMeasurePauseMin) {}

std::optional<ProcessTree::Process> ProcessTree::read_process(pid_t id) {
  constexpr int kFieldsBeforeStart = 16;  // after the group; see proc_pid_stat(5)
  Process process{.folder = "/proc/" + std::to_string(id)};
  const std::string stat = proc_text(process.folder + "/stat");
  std::istringstream fields(stat.substr(stat.rfind(')') + 1));
  std::string state, skipped;
  fields >> state >> process.parent >> process.group;
  for (int i = 0; i < kFieldsBeforeStart; ++i) fields >> skipped;
  if (!(fields >> process.started)) return std::nullopt;
  if (state != "Z") return process;
  // That is the state of its first thread only.
  const std::vector<pid_t> threads = proc_ids(process.folder + "/task");
  if (threads.size() < 2) return std::nullopt;
  process.folder += "/task/" + std::to_string(threads.back());
  return process;
}

void ProcessTree::find_processes() {
  const auto belongs = [this](pid_t id, const Process& process) {
    if (root_ != 0 && process.group == root_) return true;
    if (processes_.contains(id) && processes_.at(id).started == process.started) return true;
    if (options_.mark.empty()) return false;
    const std::string environment = '\0' + proc_text(process.folder + "/environ");
    return !std::ranges::search(environment, '\0' + options_.mark + '\0').empty();
  };
  std::vector<std::pair<pid_t, Process>> found;
  std::map<pid_t, decltype(found)> others;  // by parent
  for (const pid_t id : proc_ids("/proc")) {
    const std::optional<Process> process = read_process(id);
    if (!process || process->group <= 1 || process->group == getpgrp()) continue;
    (belongs(id, *process) ? found : others[process->parent]).emplace_back(id, *process);
  }
  processes_.clear();
  while (!found.empty()) {
    const auto [id, process] = found.back();
    found.pop_back();
    found.insert(found.end(), others[id].begin(), others[id].end());
    // Waiting for a process that cannot be killed might never end.
    if (kill(id, 0) == 0) processes_.emplace(id, process);
  }
  if (options_.sandbox) processes_.erase(root_);
}

// A signal to a group also reaches the children that were forked since the search.
void ProcessTree::signal_groups(int number) const {
  std::set<pid_t> groups;
  for (const auto& [id, process] : processes_) groups.insert(process.group);
  if (options_.sandbox) groups.erase(root_);
  for (const pid_t group : groups) kill(-group, number);
}

// The quick figure counts a page once for each process that shares it.
uint64_t ProcessTree::memory_bytes(bool exact) const {
  uint64_t sum = 0;
  for (const auto& [id, process] : processes_) {
    if (exact && syscall(SYS_kcmp, id, process.parent, KCMP_VM, 0, 0) == 0) continue;  // within vfork
    std::optional<uint64_t> bytes;
    if (exact) bytes = proc_bytes(process.folder + "/smaps_rollup", {"Pss_Anon", "Pss_Shmem", "SwapPss"});
    if (!bytes) {
      bytes = proc_bytes(process.folder + "/status", {"RssAnon", "RssShmem", "VmSwap"});
      // Linux before 5.3 has only the share that includes mapped files. Both figures are upper bounds.
      const auto share = exact ? proc_bytes(process.folder + "/smaps_rollup", {"Pss", "SwapPss"}) : bytes;
      if (share) bytes = std::min(bytes, share);
    }
    sum += bytes.value_or(0);
  }
  return sum;
}

void ProcessTree::check_memory() {
  const Clock::time_point began = Clock::now();
  if (options_.memory_bytes == 0 || out_of_memory_ || began < measure_at_) return;
  find_processes();
  // Twice exactly, because the shares of a page change when a process ends during the sum.
  out_of_memory_ = std::ranges::all_of(std::array{false, true, true}, [this](bool exact) {
    return memory_bytes(exact) > options_.memory_bytes;
  });
  if (out_of_memory_) stop({});
  const Clock::time_point now = Clock::now();
  measure_at_ = now + std::clamp<Clock::duration>((now - began) * kMeasurePauseFactor, kMeasurePauseMin,
                                                  kMeasurePauseMax);
}

void ProcessTree::stop(std::chrono::nanoseconds grace) {
  if (!kill_at_ && grace.count() > 0) {
    // bubblewrap would end the sandbox as soon as the command's first process has ended.
    if (options_.sandbox) kill(root_, SIGSTOP);
    find_processes();
    signal_groups(SIGTERM);
    signal_groups(SIGCONT);
  }
  kill_at_ = std::min(kill_at_.value_or(Clock::time_point::max()), Clock::now() + grace);
}

bool ProcessTree::poll() {
  check_memory();
  if (!kill_at_) return true;
  if (Clock::now() < *kill_at_ &&
      std::ranges::any_of(processes_, [](const auto& each) { return read_process(each.first).has_value(); }))
    return true;
  find_processes();
  if (Clock::now() < *kill_at_ && !processes_.empty()) return true;
  signal_groups(SIGKILL);
  if (root_ != 0) kill(-root_, SIGKILL);
  return !processes_.empty();
}

}  // namespace aspen::tools
