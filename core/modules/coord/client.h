// The client side of all coordination objects: sends steps, renews leases and waits for grants.
//
//   ASPEN_CO_TRY(std::unique_ptr<Hold> hold, co_await client.hold(cx, ttl));
//   ASPEN_CO_TRY(Bytes outcome, co_await hold->acquire(cx, {step}));
//   ASPEN_CO_CHECK(co_await hold->release(cx));
//
// A node has one lease per distinct ttl, so an acquire and a release are one log entry each.
//
// Invariant: every claim has an owner, or is being dropped, or its lease is no longer renewed.
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/module/steps/step.h"
#include "core/module/system_store.h"

namespace aspen::coord {

// The owner of one claim id. Destroying it drops its claims in the background. It must outlive its calls.
class Hold {
 public:
  virtual ~Hold() = default;
  virtual ClaimId id() const = 0;

  // Sends the steps in one entry with this claim id, and waits for the grant of each that was put in line.
  // Returns the first step's reply, or its outcome if it waited. After an error or a cancel, the claims are
  // dropped. Requires: called once. Errors: the rules'; FENCED if the lease ends first.
  virtual rt::Task<Result<Bytes>> acquire(rt::Cx& cx, std::vector<Step> steps) = 0;
  // Drops the claims, even if cancelled. May be repeated. Errors: FENCED if they were lost before.
  virtual rt::Task<Result<>> release(rt::Cx& cx) = 0;
  // The same without waiting.
  virtual void drop() = 0;
  // The rules have removed the claims, or made none, so no entry is spent on dropping them.
  virtual void forget() = 0;

  // The lease has ended, or could not be renewed in time. That is final.
  virtual bool lost() const = 0;
  // True once it is lost; false once it is released, dropped or forgotten.
  virtual rt::Task<Result<bool>> wait_lost(rt::Cx& cx) = 0;
};

class Client : public module::Module {
 public:
  static std::unique_ptr<Client> make(const module::Context& context);

  // Checks the name and this node's `coordinate` permission for it. The other calls do so too.
  virtual Result<> check(Kind kind, std::string_view name) const = 0;
  // The same, but `admin` passes too, for listing and removing. The leader refuses it anything else.
  virtual Result<> check_or_admin(Kind kind, std::string_view name) const = 0;
  // One log entry, applied at most once. Returns the reply.
  virtual rt::Task<Result<Bytes>> run(rt::Cx& cx, Step step) = 0;
  // A linearizable read without a log entry. An absent object has an empty state. Errors: WRONG_KIND.
  virtual rt::Task<Result<Header>> read(rt::Cx& cx, Kind kind, std::string name) = 0;
  // A new claim id under a lease that is renewed while it has holds. `ttl` 0: kTtlDefault.
  virtual rt::Task<Result<std::unique_ptr<Hold>>> hold(rt::Cx& cx, DurationNs ttl) = 0;

  // For a claim without a Hold, whose maker must also remove it.
  virtual uint64_t new_claim_number() = 0;
  // Waits for the outcome of such a claim, which follows the log index `position`, and confirms a provisional
  // one. Empty if the claim was removed.
  virtual rt::Task<Result<std::optional<Bytes>>> outcome(rt::Cx& cx, std::string name, ClaimId id,
                                                         uint64_t position) = 0;
};

}  // namespace aspen::coord
