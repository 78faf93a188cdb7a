#include "core/kv_service/scrubber.h"

#include <map>

#include "core/base/log.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/group/groups.h"
#include "core/rt/timeout.h"

namespace aspen::node {
namespace {

// A scrubber works for one part in so many of the time. A snapshot holds disk space, so the work
// speeds up once it is old.
constexpr int64_t kUsualShare = 1000;
constexpr int64_t kFirstShare = 100;
constexpr int64_t kSnapshotShare = 10;
constexpr int64_t kDamagedShare = 10;

constexpr DurationNs kSnapshotAge = 60 * kSecond;
constexpr DurationNs kVouchTime = 15 * kSecond;
constexpr DurationNs kDamagedPause = 2 * kSecond;
constexpr DurationNs kRestMin = 200 * kMillisecond;
constexpr DurationNs kDigestPatience = kSecond;

constexpr const char* kDamaged = "its state is damaged";

}  // namespace

Result<Bytes> digests_of(Group* group) {
  const bool is_store = group != nullptr && (group->id() == kStoreGroup || is_named_store_group(group->id()));
  if (!is_store || group->driver().replacing() || group->driver().halted() || group->driver().failure())
    return fail(Code::UNAVAILABLE, "this member has no working copy of that store");
  return kv::encode(dynamic_cast<kv::StateMachine&>(group->machine()).audit().marks());
}

Scrubber::Scrubber(Group& group, kv::StateMachine& machine, rt::Lane& lane)
    : group_(group), machine_(machine), lane_(lane) {
  if (group_.driver().halted()) conclude(Error(Code::CORRUPT, "it is missing, or older than the log"));
}

void Scrubber::note(const Error& error) {
  if (damage_) return;
  log(LogLevel::error, "{}", error.message);
  is_disturbed_ = true;
  conclude(Error(Code::CORRUPT, "a read has failed; the member's log has the cause"));
  woken_.notify_all();
}

void Scrubber::state_replaced() {
  is_disturbed_ = true;
  differs_ = false;
  verdict_ = Verdict::none;
  agreed_at_ = 0;
  conclude(std::nullopt);
}

Result<> Scrubber::vouch(TimeNs now) {
  if (ASPEN_MUTANT("node-last-intact-value-erased")) return {};
  if (damage_) return fail(Code::UNAVAILABLE, "the leader's copy is damaged too");
  if (now < vouches_until_) return {};
  if (!std::exchange(is_asked_, true)) {
    is_disturbed_ = true;
    woken_.notify_all();
  }
  return fail(Code::UNAVAILABLE, "the leader is checking its own copy");
}

void Scrubber::conclude(std::optional<Error> damage) {
  if (!damage) losses_ = {};
  if (damage_ && !damage) log(LogLevel::info, "the state of group {} has no damage any more", group_.id());
  damage_ = std::move(damage);
  std::string trouble;
  if (damage_) {
    trouble = fmt::format("{}: {}", kDamaged, damage_->message);
  } else if (verdict_ == Verdict::disputed) {
    trouble = fmt::format("{}, or another voter's is: their keys differ, and no majority decides", kDamaged);
  }
  group_.driver().set_damage(std::move(trouble));
  changed_.notify_all();
}

rt::Task<Result<>> Scrubber::run(rt::Cx& cx, MemberAccess& members, std::function<size_t()> stores) {
  for (int64_t usual = kFirstShare;;) {
    const bool was_damaged = damage_.has_value();
    share_ = is_asked_ ? 0 : (was_damaged ? kDamagedShare : usual) * static_cast<int64_t>(stores());
    is_disturbed_ = false;
    const Result<> checked = co_await check_all(cx, members);
    ASPEN_CO_CHECK(cx.checkpoint());
    const bool has_ended = (checked || checked.error().code == Code::CORRUPT) && check_undisturbed();
    if (has_ended) {
      usual = kUsualShare;
      if (std::exchange(is_asked_, false)) vouches_until_ = cx.after(kVouchTime);
      if (!checked && !was_damaged)
        log(LogLevel::error, "the scrubber has found damage: {}", checked.error().message);
      conclude(checked ? std::nullopt : std::optional(checked.error()));
    }
    if ((damage_ && !was_damaged) || (is_asked_ && share_ != 0)) {
      owed_ = 0;
      continue;
    }
    const bool is_calm = has_ended && !damage_ && verdict_ == Verdict::none;
    ASPEN_CO_CHECK(co_await rest(cx, std::exchange(owed_, 0) + (is_calm ? kPassPause : kDamagedPause)));
  }
}

Result<> Scrubber::check_undisturbed() const {
  const raft::Driver& driver = group_.driver();
  if (is_disturbed_ || driver.replacing() || driver.paused() || driver.halted() || driver.failure() ||
      machine_.generation(kv::Keyspace::user).number != generation_)
    return fail(Code::UNAVAILABLE, "the state has changed during the pass");
  return {};
}

rt::Task<Result<>> Scrubber::check_all(rt::Cx& cx, MemberAccess& members) {
  if (!group_.driver().replacing()) generation_ = machine_.generation(kv::Keyspace::user).number;
  ASPEN_CO_CHECK(check_undisturbed());
  ASPEN_CO_CHECK(co_await check_records(cx));
  ASPEN_CO_CHECK(co_await compare(cx, members));
  co_return co_await check_files(cx);
}

rt::Task<Result<>> Scrubber::check_records(rt::Cx& cx) {
  const kv::Audit then = machine_.audit();
  kv::RecordScan scan(machine_.rows(), generation_, machine_.compacted(),
                      damage_ ? kv::RecordScan::Values::read : kv::RecordScan::Values::skip);
  const Haste haste = damage_ ? Haste{0, 0} : Haste{cx.after(kSnapshotAge), kSnapshotShare};
  for (bool more = true; more;) {
    ASPEN_CO_TRY(more, co_await take_step(cx, haste, [&scan] { return scan.step(); }));
  }
  if (!then.digest()) machine_.audit().learn(then, scan.digest());
  const Result<> same = kv::check_digest(then.digest(), scan.digest());
  differs_ = !same;
  const kv::Losses before = std::exchange(losses_, scan.losses());
  if (losses_.count() > 0 && losses_.count() != before.count() && group_.is_alone())
    report_loss("the values of these keys are damaged; overwrite or delete them: {}", losses_.describe());
  ASPEN_CO_CHECK(same);
  if (losses_.count() > 0)
    co_return fail(Code::CORRUPT, "keys whose values cannot be read: {}", losses_.count());
  co_return losses_.history_until == 0 ? Result<>() : fail(Code::CORRUPT, "an earlier value cannot be read");
}

rt::Task<Result<>> Scrubber::compare(rt::Cx& cx, MemberAccess& members) {
  std::vector<raft::Member> voters = group_.driver().core().committed_config().members;
  std::erase_if(voters, [](const raft::Member& one) { return one.role != raft::MemberRole::voter; });
  const raft::Index applied = machine_.applied();
  if (applied == agreed_at_ || ASPEN_MUTANT("node-digests-not-compared")) co_return Result<>();
  std::map<uint64_t, size_t> votes;  // by the difference to this copy's digest
  for (const raft::Member& voter : voters) {
    if (voter.peer == group_.peer()) {
      ++votes[0];
      continue;
    }
    const auto ask = [&](rt::Cx& task) -> rt::Task<Result<kv::DigestMarks>> {
      const Request request{.kind = RequestKind::digests,
                            .body = encode(GroupCommand{group_.id(), {}}),
                            .version = kDigestsVersion};
      Response response = co_await members.ask(task, voter.node, request, nullptr);
      ASPEN_CO_TRY(const Bytes reply, std::move(response.body));
      co_return kv::decode_digest_marks(reply);
    };
    const Result<kv::DigestMarks> theirs = co_await rt::timeout(cx, kDigestPatience, ask);
    ASPEN_CO_CHECK(check_undisturbed());
    if (const auto difference = theirs ? machine_.audit().marks().difference_to(*theirs) : std::nullopt)
      ++votes[*difference];
  }
  const size_t same = votes[0];
  votes.erase(0);
  if (2 * same > voters.size()) {
    verdict_ = Verdict::none;
    if (same == voters.size()) agreed_at_ = applied;
  } else if (!votes.empty()) {
    const bool stands_alone = same <= (group_.is_voter() ? 1 : 0) && votes.size() == 1;
    verdict_ =
        stands_alone && 2 * votes.begin()->second > voters.size() ? Verdict::outvoted : Verdict::disputed;
  }
  if (verdict_ != Verdict::outvoted) co_return Result<>();
  co_return fail(Code::CORRUPT, "its keys differ from those of the other voters");
}

rt::Task<Result<>> Scrubber::check_files(rt::Cx& cx) {
  uint64_t next = 0;
  do {
    const auto verify = [this, next] { return machine_.shared_store()->verify(next); };
    ASPEN_CO_TRY(next, co_await take_step(cx, {kNever, 0}, verify));
  } while (next != 0);
  co_return Result<>();
}

template <typename Step>
rt::Task<std::invoke_result_t<Step>> Scrubber::take_step(rt::Cx& cx, Haste haste, Step step) {
  const TimeNs began = cx.now();
  auto result = co_await lane_.run(cx, std::move(step));
  const DurationNs took = std::min(cx.now() - began, kSecond);  // it may have waited for the thread
  owed_ += took * share_;
  const DurationNs time = std::min(owed_, std::max(haste.from - cx.now(), took * haste.share));
  if (result && time >= kRestMin) {
    owed_ -= time;
    ASPEN_CO_CHECK(co_await rest(cx, time));
  }
  ASPEN_CO_CHECK(check_undisturbed());
  co_return result;
}

rt::Task<Result<>> Scrubber::rest(rt::Cx& cx, DurationNs time) {
  rt::Timer end(cx.executor(), [this] { woken_.notify_all(); });
  end.arm(next_multiple(cx.after(time), kRestMin));
  co_return co_await woken_.wait(cx);
}

}  // namespace aspen::node
