#include "core/modules/coord/client.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/module/access.h"
#include "core/module/object_name.h"
#include "core/modules/coord/lease_pool.h"
#include "core/modules/coord/limits.h"

namespace aspen::coord {
namespace {

// How long a failed acquire waits for its withdrawal, so that the caller's next try does not meet its own
// claim. The withdrawal continues in the background after that.
constexpr DurationNs kWithdrawalWait = 200 * kMillisecond;

// One claim id, shared by its Hold and the tasks that talk to the store for it.
//
// A caller's cancel never interrupts the request, because it could then be applied after the drop. The drop
// is sent once the request's outcome is known.
struct Stake {
  explicit Stake(std::shared_ptr<SharedLease> of, uint64_t number)
      : lease(std::move(of)), id{lease->renewer.id(), number} {
    lease->users.emplace(number, &changed);
  }
  ~Stake() { lease->users.erase(id.number); }
  Stake(const Stake&) = delete;
  Stake& operator=(const Stake&) = delete;

  std::shared_ptr<SharedLease> lease;
  ClaimId id;
  std::string description = "the claim";
  std::vector<std::string> names;  // where it may have claims
  bool sending = false;
  bool given_up = false;
  bool left_line = false;
  std::optional<Result<Bytes>> outcome;
  std::optional<Result<>> dropped;
  rt::Event changed;

  std::unexpected<Error> lost_error() const {
    return fail(code::FENCED, "the lease for {} expired or could not be renewed in time; acquire it again",
                description);
  }
};

Result<StepReply> step_reply_at(const kv::WriteReply& reply, size_t index) {
  if (index >= reply.results.size()) return fail(Code::PROTOCOL, "a step has no reply");
  const std::optional<kv::Record>& record = reply.results[index].record;
  return codec::decode<StepReply>(record ? BytesView(record->value) : BytesView(), "step reply");
}

class StepClient final : public Client {
 public:
  explicit StepClient(const module::Context& context) : context_(context), leases_(context) {}

  rt::Task<Result<>> stop(rt::Cx& cx) override { return leases_.close(cx); }
  module::Counters status() const override {
    return {{"leases", leases_.size()},
            {"leases_lost", leases_.lost()},
            {"holds", leases_.users()},
            {"waiting", acquiring_},
            {"steps", steps_}};
  }

  Result<> check(Kind kind, std::string_view name) const override {
    const module::ObjectName object(name);
    ASPEN_CHECK(module::check_name((std::string(to_string(kind)) + " name").c_str(),
                                   kind == Kind::job_board ? object.name : name));
    const Result<> allowed = object.authorize(context_.identity.membership);
    if (allowed) return {};
    return fail(Code::PERMISSION_DENIED, "cannot use {}: {}", describe(kind, name), allowed.error().message);
  }

  Result<> check_or_admin(Kind kind, std::string_view name) const override {
    Result<> checked = check(kind, name);
    const bool denied = !checked && checked.error().code == Code::PERMISSION_DENIED;
    return denied && context_.identity.membership.allows(crypto::Permission::admin, {}) ? Result<>()
                                                                                        : checked;
  }

  rt::Task<Result<Bytes>> run(rt::Cx& cx, Step step) override {
    ASPEN_CO_CHECK(check_or_admin(step.kind, step.name));
    kv::Transaction transaction;
    transaction.then.push_back(to_op(step));
    ASPEN_CO_TRY(const kv::WriteReply written, co_await write(cx, std::move(transaction)));
    ASPEN_CO_TRY(StepReply reply, step_reply_at(written, 0));
    co_return std::move(reply.data);
  }

  rt::Task<Result<Header>> read(rt::Cx& cx, Kind kind, std::string name) override {
    ASPEN_CO_CHECK(check(kind, name));
    ASPEN_CO_TRY(const kv::GetReply got, co_await context_.store->get(cx, {.key = header_key(name)}));
    if (!got.record) co_return Header{.kind = kind};
    ASPEN_CO_TRY(Header header, codec::decode<Header>(got.record->value, "object"));
    ASPEN_CO_CHECK(check_kind(name, header.kind, kind));
    co_return header;
  }

  rt::Task<Result<std::unique_ptr<Hold>>> hold_marked(rt::Cx& cx, DurationNs ttl, uint64_t marks) override {
    ASPEN_CO_TRY(std::shared_ptr<SharedLease> lease, co_await leases_.get(cx, ttl == 0 ? kTtlDefault : ttl));
    if (leases_.users() >= kHoldsMax) {
      co_return fail(Code::OVERLOADED, "this node holds {} locks and items, which is the limit; release some",
                     kHoldsMax);
    }
    co_return std::unique_ptr<Hold>(std::make_unique<StakeHold>(
        *this, std::make_shared<Stake>(std::move(lease), ++last_number_ | marks)));
  }

  rt::Task<Result<std::string>> explain(rt::Cx& cx, Explain look) override {
    const rt::Cx::Mask mask(cx);
    auto task = context_.background.spawn("explain", std::move(look), cx.after(kExplainTime));
    Result<std::string> found = (co_await task.wait(cx)).result();
    if (!found && found.error().code == Code::DEADLINE_EXCEEDED) found.error().message = why_silent();
    co_return found;
  }
  std::string why_silent() const override { return context_.store->why_silent(); }

  uint64_t new_claim_number() override { return ++last_number_; }

  rt::Task<Result<std::optional<Bytes>>> outcome(rt::Cx& cx, std::string name, ClaimId id,
                                                 uint64_t position) override {
    ASPEN_CO_CHECK(check_waiting());
    ++acquiring_;
    Result<std::optional<Bytes>> result = co_await wait_for_grant(cx, claim_key(id, name), position);
    --acquiring_;
    co_return result;
  }

 private:
  using StakePtr = std::shared_ptr<Stake>;

  class StakeHold final : public Hold {
   public:
    StakeHold(StepClient& client, StakePtr stake) : client_(client), stake_(std::move(stake)) {}
    ~StakeHold() override { client_.give_up(stake_); }

    ClaimId id() const override { return stake_->id; }
    rt::Task<Result<Bytes>> acquire(rt::Cx& cx, std::vector<Step> steps) override {
      return client_.acquire(cx, stake_, std::move(steps));
    }
    rt::Task<Result<>> release(rt::Cx& cx) override { return client_.release(cx, stake_); }
    void drop() override { client_.give_up(stake_); }
    void forget() override {
      stake_->names.clear();
      drop();
    }
    bool left_line() const override { return stake_->left_line; }
    bool lost() const override { return client_.leases_.is_lost(*stake_->lease); }
    rt::Task<Result<bool>> wait_lost(rt::Cx& cx) override { return client_.wait_lost(cx, stake_); }

   private:
    StepClient& client_;
    StakePtr stake_;
  };

  rt::Task<Result<kv::WriteReply>> write(rt::Cx& cx, kv::Transaction transaction) {
    steps_ += transaction.then.size();
    return context_.store->write(cx, std::move(transaction));
  }

  Result<> check_waiting() const {
    if (acquiring_ < kAcquiresMax) return {};
    return fail(Code::OVERLOADED, "{} calls of this node are waiting in line, which is the limit",
                kAcquiresMax);
  }

  rt::Task<Result<std::optional<Bytes>>> wait_for_grant(rt::Cx& cx, Bytes key, uint64_t position) {
    for (bool confirming = false;;) {
      ASPEN_CO_TRY(const kv::GetReply got, co_await context_.store->wait(cx, key, position));
      if (!got.record) co_return std::optional<Bytes>();
      ASPEN_CO_TRY(Claim claim, codec::decode<Claim>(got.record->value, "claim"));
      if (claim.waiting) continue;
      if (!claim.provisional || std::exchange(confirming, true))
        co_return std::optional(std::move(claim.data));
    }
  }

  Result<> begin_acquire(const StakePtr& stake, std::vector<Step> steps) {
    ASPEN_CHECK(check_waiting());
    for (const Step& step : steps) ASPEN_CHECK(check(step.kind, step.name));
    stake->description = describe(steps.at(0).kind, steps.at(0).name);
    if (stake->given_up || leases_.is_lost(*stake->lease)) return stake->lost_error();
    kv::Transaction transaction;
    for (Step& step : steps) {
      step.claim = stake->id;
      transaction.then.push_back(to_op(step));
      stake->names.push_back(std::move(step.name));
    }
    stake->sending = true;
    ++acquiring_;
    context_.background.spawn(
        "acquire",
        [this, stake, transaction = std::move(transaction)](rt::Cx& cx) mutable -> rt::Task<Result<>> {
          stake->outcome = co_await request(cx, stake, std::move(transaction));
          --acquiring_;
          notify_all(stake->changed);
          co_return Result<>();
        });
    return {};
  }

  rt::Task<Result<Bytes>> acquire(rt::Cx& cx, StakePtr stake, std::vector<Step> steps) {
    ASPEN_CO_CHECK(cx.checkpoint());
    ASPEN_CO_CHECK(begin_acquire(stake, std::move(steps)));
    Result<> waited;
    while (waited && !stake->outcome && !leases_.is_lost(*stake->lease) && !stake->given_up) {
      waited = co_await stake->changed.wait(cx);
    }
    if (!waited && !stake->outcome && ASPEN_MUTANT("coord-cancel-leaves-claim")) stake->names.clear();
    Result<Bytes> result = stake->lost_error();
    if (stake->given_up) {
      result = fail(Code::CANCELLED, "{} was closed", stake->description);
    } else if (stake->outcome && (!*stake->outcome || !leases_.is_lost(*stake->lease))) {
      result = *std::move(stake->outcome);
    } else if (!waited) {
      result = fail(waited.error().code, "{}, waiting for {}{}", waited.error().message, stake->description,
                    stake->sending ? "; " + why_silent() : "");
      stake->left_line = !stake->sending;
    }
    if (!result) co_await withdraw(cx, stake);
    co_return result;
  }

  rt::Task<void> withdraw(rt::Cx& cx, StakePtr stake) {
    give_up(stake);
    const rt::Cx::Mask mask(cx);
    rt::Timer patience(context_.executor, [&stake] { notify_all(stake->changed); });
    patience.arm(cx.after(kWithdrawalWait));
    while (patience.armed() && !stake->dropped && !stake->lease->ended) {
      if (!co_await stake->changed.wait(cx)) break;
    }
  }

  rt::Task<Result<Bytes>> request(rt::Cx& cx, StakePtr stake, kv::Transaction transaction) {
    const std::vector<std::string> names = stake->names;
    const Result<kv::WriteReply> written = co_await write(cx, std::move(transaction));
    stake->sending = false;
    if (!written && written.error().applied == Applied::NO) {
      stake->names.clear();
    } else if (!written && written.error().code != Code::SESSION_EXPIRED) {
      leases_.lose(*stake->lease);  // the request may still be applied after a drop
    }
    if (stake->given_up) begin_drop(stake);
    ASPEN_CO_CHECK(written);
    Bytes first;
    for (size_t i = 0; i < names.size(); ++i) {
      ASPEN_CO_TRY(StepReply reply, step_reply_at(*written, i));
      // A drop, or the end of the lease, removes the claim and so ends this wait.
      while (reply.waiting && !stake->given_up) {
        ASPEN_CO_TRY(const kv::GetReply got,
                     co_await context_.store->wait(cx, claim_key(stake->id, names[i]), written->revision));
        if (!got.record) co_return stake->lost_error();
        ASPEN_CO_TRY(Claim claim, codec::decode<Claim>(got.record->value, "claim"));
        reply = {claim.waiting, std::move(claim.data)};
      }
      if (i == 0) first = std::move(reply.data);
    }
    co_return first;
  }

  void give_up(const StakePtr& stake) {
    if (std::exchange(stake->given_up, true)) return;
    if (!stake->sending) begin_drop(stake);
    notify_all(stake->changed);
  }

  void begin_drop(const StakePtr& stake) {
    ASPEN_ASSERT(stake->given_up && !stake->sending);  // a drop must not overtake the request
    if (stake->names.empty() || leases_.is_lost(*stake->lease)) {
      stake->dropped = stake->names.empty() ? Result<>() : stake->lost_error();
      return;
    }
    context_.background.spawn("release", [this, stake](rt::Cx& cx) -> rt::Task<Result<>> {
      stake->dropped = co_await drop(cx, stake);
      notify_all(stake->changed);
      co_return Result<>();
    });
  }

  rt::Task<Result<>> drop(rt::Cx& cx, StakePtr stake) {
    kv::Transaction transaction;
    for (const std::string& name : stake->names) {
      transaction.then.push_back(to_op({.name = name, .claim = stake->id, .action = Step::Action::drop}));
    }
    for (bool repeated = false;; repeated = true) {
      const Result<kv::WriteReply> written = co_await write(cx, transaction);
      if (!written && written.error().code == Code::SESSION_EXPIRED) continue;
      if (written && ASPEN_BUGGIFY("coord-drop-reply-lost")) continue;
      if (!written) leases_.lose(*stake->lease);
      ASPEN_CO_CHECK(written);
      ASPEN_CO_TRY(const StepReply reply, step_reply_at(*written, 0));
      co_return reply.data.empty() && !repeated ? stake->lost_error() : Result<>();
    }
  }

  rt::Task<Result<>> release(rt::Cx& cx, StakePtr stake) {
    give_up(stake);
    while (!stake->dropped && !leases_.is_lost(*stake->lease))
      ASPEN_CO_CHECK(co_await stake->changed.wait(cx));
    co_return stake->dropped ? *stake->dropped : stake->lost_error();
  }

  rt::Task<Result<bool>> wait_lost(rt::Cx& cx, StakePtr stake) {
    while (!stake->given_up && !leases_.is_lost(*stake->lease))
      ASPEN_CO_CHECK(co_await stake->changed.wait(cx));
    co_return !stake->given_up;
  }

  const module::Context context_;
  LeasePool leases_;
  uint64_t last_number_ = 0;
  uint64_t acquiring_ = 0;
  uint64_t steps_ = 0;
};

}  // namespace

bool is_overdue(const rt::Cx& cx, const Error& error) {
  constexpr DurationNs kSlack = 100 * kMillisecond;
  return error.code == Code::DEADLINE_EXCEEDED ||
         (error.code == Code::CANCELLED && cx.deadline() <= cx.after(kSlack));
}

std::unique_ptr<Client> Client::make(const module::Context& context) {
  return std::make_unique<StepClient>(context);
}

}  // namespace aspen::coord
