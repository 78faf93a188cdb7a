// Remembers the daemons that have sent outputs to an Instance, for as long as their replay could repeat one.
//
// The table of senders keeps the marks that it evicts. A mark is released once its daemon has recorded the
// delivery, or is gone. A mark has only a hash of the name, so many are checked against one listing.
#include "core/base/loss.h"
#include "core/modules/daemon/checkpoints.h"

namespace aspen::daemon {

rt::Task<Result<>> Checkpoints::save_outlived(rt::Cx& cx) {
  if (saving_->outlived.empty()) co_return Result<>();
  if (core_.inbox.senders().outlived().size() >= release_at_) {
    release_at_ = SIZE_MAX;
    launch("daemon sources", [this](rt::Cx& task) -> rt::Task<Result<>> {
      std::ignore = co_await release_outlived(task);
      release_at_ = core_.inbox.senders().outlived().size() + SenderTable::capacity();
      co_return Result<>();
    });
  }
  ASPEN_CO_TRY(const bool able, co_await services_.can_keep_work(cx, name_));
  if (able) co_return co_await storage_.write_outlived(cx, owner_, saving_->id, saving_->outlived);
  report_loss("{} has over {} senders, so a replayed output could arrive twice; upgrade all members",
              label(name_), kSendersMax);
  co_return Result<>();
}

rt::Task<Result<>> Checkpoints::release_outlived(rt::Cx& cx) {
  std::map<Origin, Mark> unseen = core_.inbox.senders().outlived();
  std::erase_if(unseen, [](const auto& one) { return one.first.is_log(); });
  ASPEN_CO_TRY(const std::vector<Bytes> prefixes, listable_prefixes(services_.node.identity.membership));
  for (std::string after; !unseen.empty();) {
    ASPEN_CO_TRY(const Listing page, co_await list_stored(cx, *services_.node.store, prefixes, after));
    if (page.empty()) break;
    for (const auto& [name, stored] : page) {
      const auto seen = unseen.extract(origin_of_daemon(name, stored.life));
      if (seen && seen.mapped().sequence <= stored.record.delivered) core_.inbox.release(seen.mapped());
    }
    after = page.rbegin()->first;
  }
  // The others are gone, unless the host's ticket hides them.
  const size_t kept = prefixes.at(0).empty() ? 0 : kUnseenSendersMax;
  if (unseen.size() <= kept) co_return Result<>();
  if (kept != 0) {
    report_loss(
        "{} forgets {} senders that are stopped or hidden from its host; a hidden one could repeat an "
        "output, so let the host's ticket list all daemons",
        label(name_), unseen.size() - kept);
  }
  std::vector<Mark> marks;
  marks.reserve(unseen.size());
  for (const auto& [origin, mark] : unseen) marks.push_back(mark);
  std::ranges::sort(marks, {}, &Mark::position);
  for (size_t i = 0; i + kept < marks.size(); ++i) core_.inbox.release(marks[i]);
  co_return Result<>();
}

}  // namespace aspen::daemon
