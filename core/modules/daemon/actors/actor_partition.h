// Actors that are spread over partitions. A one-way call or a workflow's call is made in its sender's store.
// The host there passes it on to the receiver's partition, with an idempotency key.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module_set.h"
#include "core/modules/daemon/actors/actor_caller.h"

namespace aspen::daemon {

// Where one registration of a partitioned kind stands.
class ActorPartition {
 public:
  // `usual` is the rule for stray calls if the options have none. Errors: INVALID_ARGUMENT.
  static Result<ActorPartition> make(const ActorKindOptions& options, const module::StoreName* store,
                                     std::string_view usual);

  // The store in which callers look for the actor; empty if that is this one.
  std::string other_home(const ActorName& actor) const;
  // Whether the call goes to other_home(), unless the actor exists here.
  bool routes(const ActorCall& call) const;
  // True once, and only if the program has not chosen that calls stay.
  bool take_warning() { return std::exchange(warns_, false); }

 private:
  std::string set_;  // with its dash
  std::string store_;
  std::string rule_;
  uint32_t count_ = 0;
  bool warns_ = false;
};

// Whether a call was made in its sender's store, wherever the receiver is.
bool is_indirect(const ActorCall& call);

// A role (roles.h) of every node.
class ActorStores {
 public:
  using Use = std::function<rt::Task<Result<>>(rt::Cx&, module::ModuleSet&)>;
  virtual ~ActorStores() = default;
  // Errors: those of `use`, and of opening the store.
  virtual rt::Task<Result<>> use_store(rt::Cx& cx, std::string store, Use use) = 0;
};

// Runs an indirect call in the store `home`. `here` has the record of a workflow's call.
rt::Task<Result<Bytes>> route_call(rt::Cx& cx, ActorStores& stores, module::SystemStore& here,
                                   std::string home, ActorName actor, ActorCall call);

}  // namespace aspen::daemon
