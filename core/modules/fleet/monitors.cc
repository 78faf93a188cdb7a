#include "core/modules/fleet/monitors.h"

#include "core/modules/daemon/placement/edit.h"

namespace aspen::daemon {

struct Monitors::Monitor {
  Monitor(Services& services, const std::string& name)
      : mirror(
            *services.node.store, Span::key(module::Area::daemon_record, name),
            {.on_row = [this](const Bytes& key, const kv::Record* row) { observe(key, parse_record(row)); }}),
        tasks(services.node.background) {}

  void observe(const std::string& name, const Stored& stored) {
    const Exit& exit = stored.record.exit;
    if (life == 0 && stored.exists()) {
      life = stored.life;
      seen = is_alive(stored) ? exit.count : 0;
    }
    if (ended) return;
    ended = !stored.exists() || stored.life != life;
    if (!ended && exit.count <= seen) return;
    seen = ended ? seen + 1 : exit.count;
    if (unread.size() == kUnreadExitsMax) unread.erase(unread.begin());
    unread.push_back(
        {name, to_string(ended ? ExitKind::stopped : exit.kind), ended ? "" : exit.message, seen});
    changed.notify_all();
  }

  module::Mirror mirror;
  TaskSet tasks;
  uint64_t life = 0;
  uint64_t seen = 0;
  bool ended = false;
  std::vector<ExitInfo> unread;
  rt::Notify changed;
};

rt::Task<Result<uint64_t>> Monitors::open(rt::Cx& cx, std::string name, uint64_t life) {
  ASPEN_CO_CHECK(check_daemon(services_.node.identity.membership, name));
  const auto monitor = std::make_shared<Monitor>(services_, name);
  ASPEN_CO_CHECK(co_await monitor->mirror.refresh(cx));
  if (monitor->life == 0)
    co_return fail(Code::NOT_FOUND, "{} does not exist; check the name or spawn it", label(name));
  if (life != 0 && monitor->life != life) co_return std::unexpected(made_again(label(name)));
  if (open_.size() >= kMonitorsMax)
    co_return fail(Code::LIMIT_EXCEEDED, "this node has the maximum of {} monitors; close some",
                   kMonitorsMax);
  monitor->tasks.spawn("daemon monitor", [weak = std::weak_ptr(monitor)](rt::Cx& task) -> rt::Task<Result<>> {
    const std::shared_ptr<Monitor> self = weak.lock();
    if (!self) co_return Result<>();
    co_return co_await self->mirror.run(task);
  });
  open_[++last_id_] = monitor;
  co_return last_id_;
}

rt::Task<Result<std::vector<ExitInfo>>> Monitors::next(rt::Cx& cx, uint64_t id) {
  if (!open_.contains(id)) co_return std::vector<ExitInfo>();
  const std::shared_ptr<Monitor> monitor = open_.at(id);
  while (monitor->unread.empty() && !monitor->ended) ASPEN_CO_CHECK(co_await monitor->changed.wait(cx));
  co_return std::exchange(monitor->unread, {});
}

void Monitors::close(uint64_t id) {
  const auto closed = open_.extract(id);
  if (!closed) return;
  closed.mapped()->ended = true;
  closed.mapped()->tasks.cancel();
  closed.mapped()->changed.notify_all();
}

}  // namespace aspen::daemon
