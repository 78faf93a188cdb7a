#include "layers/deploy/strays.hpp"

#include <unistd.h>

#include <charconv>
#include <list>
#include <set>
#include <thread>

#include "layers/deploy/files.hpp"
#include "layers/deploy/release.hpp"

namespace deploy {

std::vector<pid_t> process_ids() {
  std::vector<pid_t> ids;
  std::error_code error;
  for (fs::directory_iterator at("/proc", error); !error && at != end(at); at.increment(error)) {
    const std::string name = at->path().filename();
    pid_t id = 0;
    std::from_chars(name.data(), name.data() + name.size(), id);
    if (id > 1) ids.push_back(id);
  }
  return ids;
}

rlim_t tag_of(const std::string& mark) {
  Sha256 hash;
  hash.add(mark);
  return std::stoull(hash.finish().substr(0, 15), nullptr, 16);
}

bool has_tag(pid_t process, rlim_t tag) {
  rlimit limit{};
  return prlimit(process, RLIMIT_LOCKS, nullptr, &limit) == 0 && limit.rlim_cur == tag;
}

void tag_process(pid_t process, const std::string& mark) {
  rlimit limit{};
  getrlimit(RLIMIT_LOCKS, &limit);
  limit.rlim_cur = tag_of(mark);
  prlimit(process, RLIMIT_LOCKS, &limit, nullptr);  // under a lower hard limit, the program runs untagged
}

void end_strays(const std::string& mark, std::chrono::nanoseconds grace) {
  std::set<pid_t> groups;
  const rlim_t tag = tag_of(mark);
  for (const pid_t id : process_ids()) {
    if (const pid_t group = getpgid(id); has_tag(id, tag) && group > 1 && group != getpgrp())
      groups.insert(group);
  }
  std::list<layers::ProcessTree> trees;
  for (const pid_t group : groups) trees.emplace_back(group, layers::ProcessTree::Options()).stop(grace);
  for (;; std::this_thread::sleep_for(std::chrono::milliseconds(layers::ProcessTree::kPollMs))) {
    trees.remove_if([](layers::ProcessTree& tree) { return !tree.poll(); });
    if (trees.empty()) return;
  }
}

}  // namespace deploy
