#include "core/modules/copies/sessions.h"

#include "core/base/mutant.h"
#include "core/module/peer_table.h"
#include "core/modules/copies/inspector.h"

namespace aspen::copies {
namespace {

constexpr DurationNs kLeadTime = 2 * kSecond;  // to confirm that this member still leads

bool is_quiet(const node::Group& group) {
  const raft::Driver& driver = group.driver();
  return driver.core().reigns() && driver.status().applied == driver.core().last_index();
}

}  // namespace

rt::Task<Result<Reply>> Sessions::answer(rt::Cx& cx, const module::Caller& caller, const Session& request) {
  ASPEN_CO_CHECK(caller.ticket.require(crypto::Permission::admin, {}));
  if (request.step == Session::Step::keep) co_return keep(caller, request);
  if (request.step == Session::Step::list) co_return co_await list(cx);
  ASPEN_CO_TRY(const std::shared_ptr<Open> session, find(caller, request.id));
  if (request.step == Session::Step::hold) co_return co_await hold(cx, session);
  if (request.step == Session::Step::release) co_return co_await release(cx, session);
  session->until = 0;
  expire();
  co_return Done{};
}

Result<std::shared_ptr<Sessions::Open>> Sessions::find(const module::Caller& caller, uint64_t id) {
  const auto found = sessions_.find({caller.node, id});
  if (found != sessions_.end()) return found->second;
  return fail(Code::SESSION_EXPIRED, "member {} has restarted, or did not hear of the backup for {} s",
              context_.identity.id().short_string(), kSessionTime / kSecond);
}

Result<Reply> Sessions::keep(const module::Caller& caller, const Session& request) {
  if (!sessions_.contains({caller.node, request.id}) && sessions_.size() >= kSessionsMax)
    return fail(Code::OVERLOADED, "{} backups are under way, which is the limit", kSessionsMax);
  std::shared_ptr<Open>& session = sessions_[{caller.node, request.id}];
  if (session == nullptr)
    session = std::make_shared<Open>(std::max<WallNs>(context_.executor.env().wall_now() - request.age, 1));
  session->until = context_.executor.now() + kSessionTime;
  expire();
  Members known;
  for (const raft::Member& member : hosting_.members().members)
    known.members.push_back({member.node, member.address});
  return known;
}

void Sessions::expire() {
  std::erase_if(sessions_, [this](const auto& one) { return one.second->until <= context_.executor.now(); });
  WallNs began = 0;
  TimeNs next = kNever;
  for (const auto& [key, session] : sessions_) {
    began = began == 0 ? session->began : std::min(began, session->began);
    next = std::min(next, session->until);
  }
  for (module::Custodian* custodian : custodians(hosting_)) custodian->retain_since(began);
  expiry_.arm(next);
}

void Sessions::close() {
  sessions_.clear();
  expiry_.disarm();
}

std::vector<node::Group*> Sessions::open_groups() const {
  std::vector<node::Group*> open;
  for (const node::Group* group : hosting_.groups().all())
    open.push_back(hosting_.groups().find(group->id()));
  return open;
}

rt::Task<Result<Reply>> Sessions::hold(rt::Cx& cx, std::shared_ptr<Open> session) {
  const uint64_t round = ++session->round;
  session->held.clear();
  for (node::Group* group : open_groups()) {
    if (!ASPEN_MUTANT("backup-cut-not-held")) group->driver().hold(cx.after(kHoldTime));
  }
  const auto drains = [](const node::Group* group) {
    return group->leads() && !group->driver().failure() && !is_quiet(*group);
  };
  for (const TimeNs until = cx.after(kHoldTime / 2);
       cx.now() < until && std::ranges::any_of(open_groups(), drains);)
    ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
  if (session->round != round) co_return fail(Code::UNAVAILABLE, "the backup has gone on");
  for (Part& part : replicas::parts_of(hosting_.groups())) {
    if (part.leads && !is_quiet(*hosting_.groups().find(part.group))) continue;
    for (module::Custodian* custodian : custodians(hosting_)) {
      if (auto capture = custodian->capture(part.group))
        session->held[part.group] = std::make_shared<Held>(part, std::move(capture));
    }
  }
  co_return Done{};
}

rt::Task<Result<Reply>> Sessions::release(rt::Cx& cx, std::shared_ptr<Open> session) {
  ++session->round;
  Captured valid;
  rt::Region confirming(cx, {.deadline = cx.after(kLeadTime)});
  for (Part& now : replicas::parts_of(hosting_.groups())) {
    const auto held = session->held.find(now.group);
    if (held == session->held.end()) continue;
    const Part& before = held->second->part;
    const bool same = now.peer == before.peer && now.last_index == before.last_index &&
                      now.last_term == before.last_term && now.term == before.term &&
                      now.leads == before.leads;
    if (!same && !ASPEN_MUTANT("backup-cut-not-held")) continue;
    if (!now.leads) {
      valid.parts.push_back(std::move(now));
      continue;
    }
    confirming.spawn("confirm capture", [this, &valid, now](rt::Cx& task) -> rt::Task<Result<>> {
      node::Group* group = hosting_.groups().find(now.group);
      if (group == nullptr || group->driver().core().term() != now.term) co_return Result<>();
      ASPEN_CO_CHECK(co_await confirm(task, *group, raft::ReadKind::index));
      valid.parts.push_back(now);
      co_return Result<>();
    });
  }
  for (node::Group* group : open_groups()) group->driver().release();
  co_await confirming.close();
  co_return valid;
}

rt::Task<Result<Reply>> Sessions::list(rt::Cx& cx) {
  Listed all;
  for (replicas::Kind* kind : replicas::kinds_of(hosting_.modules)) {
    ASPEN_CO_TRY(const std::vector<replicas::Entry> entries, co_await kind->list(cx, false));
    for (const replicas::Entry& entry : entries) {
      if (entry.durable && !entry.awaited) all.groups.push_back({entry.group, kind->title_of(entry)});
    }
  }
  co_return all;
}

rt::Task<Result<Reply>> Sessions::answer(rt::Cx& cx, const module::Caller& caller, const Fetch& request) {
  ASPEN_CO_TRY(const std::shared_ptr<Open> session, find(caller, request.id));
  const auto found = session->held.find(request.group);
  if (found == session->held.end()) {
    co_return fail(Code::SESSION_EXPIRED, "member {} has restarted during the backup",
                   context_.identity.id().short_string());
  }
  const std::shared_ptr<Held> held = found->second;
  if (held->busy) co_return fail(Code::UNAVAILABLE, "the record is being read");
  if (request.number == held->next && held->capture != nullptr) {
    const net::Connection* link = context_.peers.find(caller.node);
    if (held->capture->may_lack_keys() && link != nullptr &&
        link->version(module::kCopies) < kVersionWithLostKeys)
      co_return fail(Code::CORRUPT,
                     "the store is damaged; a stale backup by a newer release saves its intact keys");
    held->busy = true;
    Result<Bytes> record = co_await held->capture->next(cx);
    held->busy = false;
    ASPEN_CO_TRY(held->last, std::move(record));
    ASPEN_ASSERT(request.number == held->next);
    ++held->next;
    if (held->last.empty()) held->capture = nullptr;  // which lets retention and deletion free the space
  }
  if (request.number + 1 != held->next) co_return fail(Code::PROTOCOL, "a backup skipped a record");
  co_return Record{held->last};
}

}  // namespace aspen::copies
