#include "core/node/job_hook_host.h"

#include "core/node/engine.h"

namespace aspen::node {
namespace {

constexpr size_t kHookRevisionsMax = 1000;  // at a time

class JobHookHost final : public jobs::HookHost {
 public:
  explicit JobHookHost(Engine& engine) : engine_(engine) {}

  bool leads() const override { return engine_.replica()->group().leads(); }

  std::set<NodeId> members() const override {
    std::set<NodeId> ids;
    for (const raft::Member& member : engine_.replica()->driver().core().committed_config().members)
      ids.insert(member.node);
    return ids;
  }

  rt::Task<Result<Changes>> watch(rt::Cx& cx, Bytes prefix, uint64_t first_revision) override {
    const kv::WatchRequest request{.start = prefix,
                                   .end = prefix_end(prefix),
                                   .first_revision = first_revision,
                                   .progress_every = kSecond};
    ASPEN_CO_TRY(std::unique_ptr<Watch> opened, co_await engine_.watches().open(cx, request));
    co_return Changes([opened = std::move(opened)](rt::Cx& task) { return next_changes(task, *opened); });
  }

 private:
  static rt::Task<Result<std::vector<kv::ChangeSet>>> next_changes(rt::Cx& cx, Watch& watch) {
    std::vector<kv::ChangeSet> revisions;
    ASPEN_CO_TRY(std::optional<WatchItem> item, co_await watch.next(cx));
    do {
      revisions.push_back({item->revision, std::move(item->events)});
    } while (revisions.size() < kHookRevisionsMax && (item = watch.poll()));
    co_return revisions;
  }

  Engine& engine_;
};

}  // namespace

std::unique_ptr<jobs::HookHost> make_job_hook_host(Engine& engine) {
  return std::make_unique<JobHookHost>(engine);
}

}  // namespace aspen::node
