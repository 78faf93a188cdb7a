// Objects as actors (Node::host_actors).
#pragma once

#include <algorithm>
#include <array>
#include <cstdio>
#include <optional>
#include <set>

#include "operations_gen.hpp"
#include "server.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// One call of an actor's method. Its effects are stored with the new state. They take place once, and not at
// all if the method throws. It is cancelled when its host is destroyed.
class ActorCall : public ActorWork, public Cancellable {
 public:
  ActorCall(ActorWork work, const ActorHost& host, std::stop_token token)
      : ActorWork(std::move(work)), Cancellable(std::move(token)), host_(host) {}

  // For the method's own calls of actors, so that a cycle is detected.
  ActorCallOptions nested() const { return {.caller = id}; }

  // Calls a method of any actor later, without a reply.
  void tell(std::string_view kind, std::string_view to_actor, std::string_view to_method,
            std::string_view arguments = "[]") const {
    host_.emit_effect(id, ActorEffect::kTell, kind, to_actor, to_method, arguments, {}, {});
  }
  void publish(std::string_view channel, std::string_view message) const {
    host_.emit_effect(id, ActorEffect::kPublish, channel, {}, {}, message, {}, {});
  }
  void send(std::string_view daemon, std::string_view message) const {
    host_.emit_effect(id, ActorEffect::kSend, daemon, {}, {}, message, {}, {});
  }
  // Calls `to_method` after `delay`, and then every `period` unless that is 0.
  void set_timer(std::string_view name, Duration delay, std::string_view to_method,
                 std::string_view arguments = "[]", Duration period = {}) const {
    host_.emit_effect(id, ActorEffect::kSetTimer, name, {}, to_method, arguments, std::max(delay, Duration()),
                      period);
  }
  void cancel_timer(std::string_view name) const {
    host_.emit_effect(id, ActorEffect::kCancelTimer, name, {}, {}, {}, {}, {});
  }

 private:
  const ActorHost& host_;
};

// Each call gets a new object, which is restored unless the actor is new. One actor's calls run one at a
// time. The state is what snapshot() writes. Other members last for one call, and restore() rebuilds them.
class Actor {
 public:
  virtual ~Actor() = default;

  // Runs `call.method` with `call.params`. An exception reaches the caller as kRemoteError, and changes
  // nothing.
  virtual std::string call(const ActorCall& call) = 0;
  // The whole state. Equal states should have equal bytes, because those are not written again. A new object
  // that restores the state should give the same bytes; before the defaults of 0.5, in any order. If it does
  // not, the option lossy_values decides between one warning on stderr and a failed call. The call always
  // fails if restore() throws.
  virtual std::string snapshot() = 0;
  // `version` is that of the code that saved the state.
  virtual void restore(const std::string& state, uint32_t version) = 0;
};

// May be called from several threads at once.
using ActorFactory = std::function<std::unique_ptr<Actor>()>;

namespace detail {

class ActorDispatcher {
 public:
  ActorDispatcher(std::string_view kind, ActorFactory factory, const ActorRegisterOptions& options,
                  bool checks_order)
      : kind_(kind),
        create_(std::move(factory)),
        version_(options.version),
        refuses_loss_(options.lossy_values == "refuse"),
        checks_order_(checks_order) {
    if (!refuses_loss_ && options.lossy_values != "warn") {
      throw Error(Code::kInvalidArgument,
                  "lossy_values is `" + options.lossy_values + "`; use warn or refuse");
    }
  }

  void operator()(const ActorHost& host, Pool& pool, ActorWork work) {
    if (!work.follows) {
      batch_ = std::make_shared<Batch>(Batch{work.id, std::nullopt, work.version});
      if (!work.is_new) batch_->state = std::exchange(work.state, {});
    }
    pool.post(batch_->key,
              [this, &host, batch = batch_, work = std::move(work)](std::stop_token token) mutable {
                const OriginScope scope(work.handler);
                const ActorCall call(std::move(work), host, std::move(token));
                try {
                  run(host, *batch, call);
                } catch (...) {
                  host.fail(call.id, exception_text());
                }
              });
  }

 private:
  struct Batch {
    uint64_t key;
    std::optional<std::string> state;
    uint32_t version;
  };

  void run(const ActorHost& host, Batch& batch, const ActorCall& call) const {
    std::unique_ptr<Actor> actor = create();
    if (batch.state) actor->restore(*batch.state, batch.version);
    const std::string reply = actor->call(call);
    std::string state = actor->snapshot();
    actor.reset();  // it may hold a resource that the copy needs
    const bool fits = state.size() <= aspen_limit_get(ASPEN_LIMIT_ACTOR_STATE_BYTES);
    if (fits && state != batch.state) check_reload(state);
    host.answer(call.id, reply, state);
    if (!fits) return;
    batch.state = std::move(state);
    batch.version = version_;
  }

  std::unique_ptr<Actor> create() const {
    std::unique_ptr<Actor> actor = create_();
    if (!actor) throw std::runtime_error("the actor was not created; the factory must return one");
    return actor;
  }

  void check_reload(const std::string& state) const {
    const std::unique_ptr<Actor> copy = create();
    try {
      copy->restore(state, version_);
    } catch (...) {
      throw std::runtime_error("its state would not load again; restore() threw: " + exception_text());
    }
    try {
      require_same(state, copy->snapshot());
    } catch (...) {
      if (refuses_loss_) throw;
      warn_once();
    }
  }

  // It quotes no bytes, because a state may hold secrets.
  void warn_once() const {
    static std::mutex mutex;
    static auto* const warned = new std::set<std::string>();  // never freed: a host may run during exit
    const std::lock_guard lock(mutex);
    if (!warned->insert(kind_).second) return;
    const std::string line = "aspen: actor kind \"" + kind_ +
                             "\": snapshot() differs after restore(), so a part of the state may be lost. "
                             "With lossy_values = \"refuse\", the call fails and shows the difference. "
                             "For a program of release 0.3, set ASPEN_DEFAULTS=0.3.\n";
    static_cast<void>(std::fputs(line.c_str(), stderr));
  }

  void require_same(const std::string& state, const std::string& again) const {
    if (again == state) return;
    const bool is_reordered = count_bytes(again) == count_bytes(state);  // as by a hash table
    if (is_reordered && !checks_order_) return;
    constexpr size_t kContext = 24;
    const auto at = static_cast<size_t>(std::ranges::mismatch(state, again).in1 - state.begin());
    const size_t first = at - std::min(at, kContext);
    throw std::runtime_error("its state would not load as it is; snapshot() gave `" +
                             state.substr(first, 2 * kContext) + "`, and after restore() `" +
                             again.substr(first, 2 * kContext) + "`" +
                             (is_reordered ? "; keep the order, and write a hash table sorted" : ""));
  }

  static std::array<size_t, 256> count_bytes(const std::string& bytes) {
    std::array<size_t, 256> counts{};
    for (const char byte : bytes) ++counts[static_cast<unsigned char>(byte)];
    return counts;
  }

  std::string kind_;
  ActorFactory create_;
  uint32_t version_;
  bool refuses_loss_;
  bool checks_order_;
  std::shared_ptr<Batch> batch_;  // of the last item
};

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
