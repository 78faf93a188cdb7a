#include "layers/ci/checkouts.hpp"

#include <filesystem>

#include "layers/ci/forge.hpp"

namespace ci {
namespace {

constexpr size_t kSparesMax = 4;

}  // namespace

std::unique_ptr<Folder> Checkouts::written(std::unique_ptr<Folder> folder, const Run& run,
                                           const std::stop_token& stop) const {
  Forge(node_, run, stop)
      .call("checkout", {{"rev", run.commit},
                         {"directory", folder->path() + "/work"},
                         {"index", folder->path() + "/index"}});
  return folder;
}

std::unique_ptr<Folder> Checkouts::take(const Run& run, const std::stop_token& stop) {
  std::unique_ptr<Folder> spare, evicted;
  std::unique_lock lock(mutex_);
  const auto found =
      std::ranges::find_if(spares_, [&](const Spare& each) { return each.run.repo_id == run.repo_id; });
  if (found != spares_.end()) {
    spare = std::move(found->folder);
    spares_.erase(found);
  } else if (spares_.size() == kSparesMax) {
    evicted = std::move(spares_.back().folder);
    spares_.pop_back();
  }
  spares_.push_front({{.repo = run.repo, .repo_id = run.repo_id, .commit = run.commit}, nullptr});
  lock.unlock();
  try {
    if (spare) return written(std::move(spare), run, stop);
  } catch (const Error& error) {
    if (error.code != Code::kInvalidArgument) throw;  // that is, .gitattributes has changed
  }
  return written(std::make_unique<Folder>(directory_), run, stop);
}

std::unique_ptr<Folder> Checkouts::take_with_history(const Run& run, const std::stop_token& stop) const {
  auto folder = std::make_unique<Folder>(directory_);
  Forge(node_, run, stop)
      .call("checkout", {{"rev", run.commit}, {"directory", folder->path() + "/work"}, {"history", true}});
  return folder;
}

bool Checkouts::lacks_a_spare() const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(spares_, [](const Spare& each) { return !each.folder; });
}

void Checkouts::make_spare(const std::stop_token& stop) {
  std::unique_ptr<Folder> folder;
  std::unique_lock lock(mutex_);
  const auto missing = std::ranges::find_if(spares_, [](const Spare& each) { return !each.folder; });
  if (missing == spares_.end()) return;
  const Run run = missing->run;
  lock.unlock();
  try {
    folder = written(std::make_unique<Folder>(directory_), run, stop);
    // git reads all files that are as new as the index again, in case they have changed unnoticed.
    last_write_time(std::filesystem::path(folder->path() + "/index"),
                    std::filesystem::file_time_type::clock::now() + 2s);
  } catch (const std::exception&) {
    folder.reset();  // the next attempt will report the cause, if it lasts
  }
  lock.lock();
  const auto place =
      std::ranges::find_if(spares_, [&](const Spare& each) { return each.run.repo_id == run.repo_id; });
  if (place != spares_.end()) folder ? place->folder.swap(folder) : void(spares_.erase(place));
}

}  // namespace ci
