// Finds the last of the writes with which the kernel hands over a mapping's changed pages.
//
// If a process has closed its descriptor, no flush follows when its mapping ends, and the kernel does not
// wait for the release. It does wait for these writes, so the last one must store the file before its reply.
// Storing at each write would rewrite a blob many times.
//
// Thread safety: full.
#pragma once

#include <condition_variable>
#include <set>

#include "layers/fuse/file_system.hpp"

namespace layers::fuse {

class MappedWrites {
 public:
  // One of the handle's descriptors was closed. The kernel does not say whether others are left.
  void flushed(InodeId id, const Handle& handle) {
    const std::lock_guard lock(mutex_);
    files_[id].flushed.insert(handle.number());
  }
  void released(InodeId id, const Handle& handle) {
    const std::lock_guard lock(mutex_);
    const auto found = files_.find(id);
    if (found == files_.end()) return;
    found->second.flushed.erase(handle.number());
    if (found->second.flushed.empty()) files_.erase(found);
  }

  // While this mount drops a file's pages, the kernel waits for each write before it sends the next.
  void while_dropping(InodeId id, const std::function<void()>& drop) {
    std::unique_lock lock(mutex_);
    const auto noted = dropping_.insert(id);
    lock.unlock();
    drop();
    lock.lock();
    dropping_.erase(noted);
  }

  // After a write is buffered. It waits briefly for another write, which then takes over.
  bool must_store(InodeId id) {
    std::unique_lock lock(mutex_);
    const auto found = files_.find(id);
    if (found == files_.end() || dropping_.contains(id)) return false;
    const uint64_t write = found->second.last_write = ++writes_;
    written_.notify_all();
    return !written_.wait_for(lock, kGap, [&] {
      const auto file = files_.find(id);
      return file != files_.end() && file->second.last_write > write;
    });
  }

 private:
  static constexpr Clock::duration kGap = 3ms;

  struct File {
    std::set<uint64_t> flushed;  // handles
    uint64_t last_write = 0;
  };

  std::mutex mutex_;
  std::condition_variable written_;
  std::map<InodeId, File> files_;
  std::multiset<InodeId> dropping_;
  uint64_t writes_ = 0;
};

}  // namespace layers::fuse
