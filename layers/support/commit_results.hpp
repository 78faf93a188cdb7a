// The rows that the forge and CI share, under the forge's PREFIX REPO/status/:
//
//   queued/COMMIT/PUSH    the event of a push that has a pipeline, and that no runner has taken yet
//   COMMIT/CONTEXT        a result; CI's also name their `ref`
//
// The batch of a push writes the first. The transaction that adds the run replaces it by the second. So
// whoever reads the queued pushes first, and then the results or the runs, misses no push.
#pragma once

#include <set>

#include "layers/support/json.hpp"

namespace layers {

inline constexpr std::array kPipelineFiles{".aspen/ci.json", ".aspen/ci.ncl"};
// Of the row PREFIX REPO/pushed, by which CI tells a push without a run from one that is yet to come.
inline constexpr size_t kPushedCommitsMax = 100;

struct QueuedPush {
  std::string key, commit, ref;
  int64_t time = 0;
  std::string reason{};    // why a runner has put it back
  bool abandoned = false;  // its event was discarded, or a runner of release 0.2 took it

  std::string description() const {
    return "the push of " + ref + " waits for `aspen ci runner`" + (reason.empty() ? "" : ": " + reason);
  }
};

struct CommitResults {
  static constexpr uint32_t kRowsMax = 1000;

  aspen::Node node;
  std::string prefix, repo;
  aspen::Duration timeout{};

  std::string key(const std::string& rest) const { return prefix + repo + "/" + rest; }
  std::string results_key(const std::string& commit) const { return key("status/" + commit + "/"); }
  std::string queued_key(const std::string& commit, const std::string& push) const {
    return key("status/queued/" + commit + "/" + push);
  }
  aspen::Op<aspen::Page> read(const std::string& under) const {
    return node.kv_range({.timeout = timeout, .prefix = under, .limit = kRowsMax});
  }

  // Those whose commit begins with `commit`.
  std::vector<QueuedPush> queued(const std::string& commit) const {
    std::vector<QueuedPush> pushes;
    const aspen::Page page = read(key("status/queued/" + commit)).get();
    if (page.entries.empty()) return pushes;
    const auto items = node.queue_peek(prefix + ".pushes", 0, {timeout, kRowsMax}).result();
    const bool sees_all = items && (items->empty() || is_whole_queue(*items));
    for (const aspen::Entry& entry : page.entries) {
      const Json event = parse_json(entry.value);
      QueuedPush push{entry.key, field<std::string>(event, "commit"), field<std::string>(event, "ref"),
                      field<int64_t>(event, "time")};
      if (sees_all) {
        const auto item = std::ranges::find(*items, entry.value, &aspen::QueueItem::data);
        push.abandoned = item == items->end();
        if (!push.abandoned) push.reason = item->reason;
      } else if (!items && items.error().code == aspen::Code::kPermissionDenied) {
        push.abandoned = has_result_of_old_runner(push.commit, entry.mod_revision);
      }
      pushes.push_back(std::move(push));
    }
    return pushes;
  }

  // The refs whose runs count for a commit: those that still exist, or all if none does.
  std::set<std::string> counting(const std::set<std::string>& refs) const {
    if (refs.size() < 2) return refs;
    std::set<std::string> existing;
    for (const std::string& ref : refs) {
      if (node.kv_get(key(ref), {.timeout = timeout}).get()) existing.insert(ref);
    }
    return existing.empty() ? refs : existing;
  }

 private:
  // A peek also ends at 16 MiB.
  static bool is_whole_queue(const std::vector<aspen::QueueItem>& items) {
    return items.size() < kRowsMax &&
           std::ranges::all_of(items, [](const aspen::QueueItem& item) { return item.data.size() < 8192; });
  }

  bool has_result_of_old_runner(const std::string& commit, uint64_t since) const {
    return std::ranges::any_of(read(results_key(commit) + "ci:").get().entries, [&](const aspen::Entry& row) {
      return row.mod_revision > since && !parse_json(row.value).contains("ref");
    });
  }
};

}  // namespace layers
