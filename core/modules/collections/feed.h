// Reads rows of the system keyspace at one revision, and then follows their changes.
//
// Thread safety: none; the engine thread.
#pragma once

#include <map>

#include "core/module/steps/step.h"
#include "core/module/system_store.h"
#include "core/modules/collections/limits.h"
#include "core/rt/notify.h"
#include "core/rt/region.h"

namespace aspen::collections {

// All its reads see the revision of the first one.
class Snapshot {
 public:
  Snapshot(module::SystemStore& store, bool local) : store_(store), local_(local) {}

  // The page is empty only if the range is.
  rt::Task<Result<kv::RangeReply>> page(rt::Cx& cx, kv::RangeRequest request);
  rt::Task<Result<std::optional<Bytes>>> get(rt::Cx& cx, Bytes key);
  // Errors: WRONG_KIND.
  rt::Task<Result<>> check_kind(rt::Cx& cx, coord::Kind kind, std::string name);
  rt::Task<Result<std::unique_ptr<module::SystemWatch>>> watch(rt::Cx& cx, const Bytes& prefix,
                                                               uint64_t after);
  uint64_t revision() const { return revision_; }
  std::shared_ptr<const void> hold(TimeNs now) { return store_.hold(revision_, now); }

 private:
  module::SystemStore& store_;
  bool local_;
  uint64_t revision_ = 0;
};

struct FeedOptions {
  bool initial = false;  // deliver the current rows
  bool follow = false;   // deliver later changes
  bool local = false;
  uint64_t first_revision = 0;  // of the changes; 0: the next one
};

class Feed {
 public:
  Feed(module::SystemStore& store, Bytes prefix, FeedOptions options)
      : snapshot_(store, options.local), prefix_(std::move(prefix)), next_row_(prefix_), options_(options) {}

  rt::Task<Result<>> open(rt::Cx& cx, coord::Kind kind, std::string name);
  // The changes come after it.
  uint64_t revision() const {
    return options_.first_revision != 0 ? options_.first_revision - 1 : snapshot_.revision();
  }
  // Current rows arrive as puts of revision 0. No events: the end. Cancelling loses nothing.
  rt::Task<Result<kv::ChangeSet>> next(rt::Cx& cx);
  // Also ends a next() that waits.
  void close();

 private:
  rt::Task<Result<kv::ChangeSet>> read(rt::Cx& cx);

  Snapshot snapshot_;
  Bytes prefix_;
  Bytes next_row_;
  FeedOptions options_;
  std::unique_ptr<module::SystemWatch> watch_;
  std::shared_ptr<const void> hold_;  // between the pages of the current rows
  rt::Region* reading_ = nullptr;
  rt::Notify idle_;
  bool closed_ = false;
};

// A module's open feeds by handle. `F` is a Feed.
template <typename F>
class Feeds {
 public:
  Result<uint64_t> add(std::shared_ptr<F> feed) {
    if (open_.size() >= kFeedsMax) {
      return fail(Code::LIMIT_EXCEEDED, "{} watches and listings are open, which is the limit; close one",
                  kFeedsMax);
    }
    open_[++last_id_] = std::move(feed);
    return last_id_;
  }
  // Null once it is closed.
  std::shared_ptr<F> find(uint64_t id) const { return open_.contains(id) ? open_.at(id) : nullptr; }
  void close(uint64_t id) {
    if (auto entry = open_.extract(id)) entry.mapped()->close();
  }
  void clear() { open_.clear(); }
  size_t size() const { return open_.size(); }

 private:
  std::map<uint64_t, std::shared_ptr<F>> open_;
  uint64_t last_id_ = 0;
};

}  // namespace aspen::collections
