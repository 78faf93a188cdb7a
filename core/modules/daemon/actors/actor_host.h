// The kinds of actors that this node hosts: takes their calls, wakes them for their alarms, unloads idle
// ones.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/actors/activation.h"

namespace aspen::daemon {

class ActorHost {
 public:
  explicit ActorHost(ActorServices& services);

  // Returns the registration. Errors: ALREADY_EXISTS, INVALID_ARGUMENT, LIMIT_EXCEEDED.
  Result<uint64_t> add_kind(const std::string& name, ActorKindOptions options);
  // Sends further calls elsewhere, and closes the registration once the running ones are stored.
  void retire(uint64_t registration);
  // Retires all registrations and waits for that.
  rt::Task<Result<>> hand_over(rt::Cx& cx);
  void close();
  // Null once the registration is closed.
  std::shared_ptr<ActorKind> kind(uint64_t registration) const;

  // Requires: an ActorCall, ActorQuery or ActorCancel, and `from` may use the name.
  void handle(const net::Connection& from, Request request, Respond respond);
  module::Counters status() const;

 private:
  void remove(uint64_t registration);
  std::shared_ptr<ActorKind> serving(const std::string& name) const;
  mesh::Offer offer_for(const ActorKind& kind) const;
  void take(const net::Connection& from, const std::string& name, ActorCall call, Respond respond);
  Activation& activate(const std::shared_ptr<ActorKind>& kind, const std::string& name);
  void on_idle(Activation& actor);
  void unload(Activation& actor);
  void sweep();
  rt::Task<Result<>> await_claims(rt::Cx& cx, std::string kind);
  rt::Task<Result<>> follow_cordon(rt::Cx& cx);

  ActorServices& services_;
  Services& daemons_;
  std::map<uint64_t, std::shared_ptr<ActorKind>> kinds_;  // by registration
  uint64_t last_registration_ = 0;
  bool cordoned_ = false;
  size_t loaded_ = 0;
  size_t kept_bytes_ = 0;
  ShareCounts call_bytes_;
  rt::Timer sweeper_;
  rt::Notify closed_;
};

}  // namespace aspen::daemon
