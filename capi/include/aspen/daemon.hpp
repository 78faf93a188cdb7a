// Objects as daemons (Node::host).
#pragma once

#include "operations_gen.hpp"
#include "server.hpp"

namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE {

// An event of a daemon. Its effects take place once, however often it is replayed, and not at all if it
// fails. It is cancelled when this instance of the daemon is discarded.
class Event : public DaemonWork, public Cancellable {
 public:
  Event(DaemonWork work, const DaemonHost& host, std::stop_token token)
      : DaemonWork(std::move(work)), Cancellable(std::move(token)), host_(host) {}

  void publish(std::string_view to_channel, std::string_view message) const {
    emit_effect(Effect::kPublish, to_channel, message);
  }
  void send(std::string_view daemon, std::string_view message) const {
    emit_effect(Effect::kSend, daemon, message);
  }
  // Delivers `message` after `delay`, and then every `period` unless that is 0. A negative delay counts as 0.
  void set_timer(std::string_view timer, Duration delay, std::string_view message = {},
                 Duration period = {}) const {
    host_.emit_effect(id, Effect::kSetTimer, timer, message, delay, period);
  }
  void cancel_timer(std::string_view timer) const { emit_effect(Effect::kCancelTimer, timer, {}); }
  // Exits after this event. A reason makes that a failure.
  void exit(std::string_view reason = {}) const { emit_effect(Effect::kExit, reason, {}); }

 private:
  void emit_effect(Effect effect, std::string_view target, std::string_view message) const {
    host_.emit_effect(id, effect, target, message, {}, {});
  }

  const DaemonHost& host_;
};

// A stateful event processor. The methods of one instance run one at a time, so they need no locks.
class Daemon {
 public:
  virtual ~Daemon() = default;

  // Handles a message or a timer, and returns the reply. It must be deterministic, because events are
  // replayed after a crash. An exception reaches the caller as kRemoteError, and the daemon keeps running.
  virtual std::string process(const Event& event) = 0;
  // The whole state, in a format that every host of the kind can restore.
  virtual std::string snapshot() = 0;
  // Loads a snapshot into a new instance. `version` is that of the code that took it.
  virtual void restore(const std::string& state, uint32_t version) = 0;
  // A linked or monitored daemon, `source`, has exited for the reason in `data`. Replayed like process.
  virtual void on_exit(const Event&) {}
  // A notice from the host. It is not replayed, so it must not change the state.
  virtual void on_control(DaemonEvent) {}
};

// May be called from several threads at once.
using DaemonFactory = std::function<std::unique_ptr<Daemon>()>;

namespace detail {

class DaemonDispatcher {
 public:
  explicit DaemonDispatcher(DaemonFactory create) : create_(std::move(create)) {}

  void operator()(const DaemonHost& host, Pool& pool, DaemonWork work) {
    const uint64_t key = work.instance;
    if (work.kind == WorkKind::kDestroy) {
      pool.cancel(key);
      instances_.erase(key);  // a running job shares the object
      return;
    }
    auto& instance = instances_[key];
    if (!instance) instance = std::make_shared<std::unique_ptr<Daemon>>();
    const bool urgent = work.kind == WorkKind::kControl;
    auto job = [this, &host, instance, work = std::move(work)](std::stop_token token) mutable {
      const Event event(std::move(work), host, std::move(token));
      if (event.cancelled()) return;
      const OriginScope scope(event.handler);
      replayer = event.replaying ? std::string_view(event.name) : std::string_view();
      try {
        host.answer(event.id, perform(*instance, host, event));
      } catch (...) {
        host.fail(event.id, exception_text());
      }
      replayer = {};
    };
    pool.post(key, std::move(job), urgent);
  }

 private:
  static constexpr size_t kStatePartBytes = size_t{1} << 20;

  std::string perform(std::unique_ptr<Daemon>& daemon, const DaemonHost& host, const Event& event) const {
    if (event.kind == WorkKind::kCreate) daemon = create_();
    if (!daemon) throw std::runtime_error("the daemon was not created; the factory must return one");
    if (event.kind == WorkKind::kRestore) daemon->restore(read_state(host, event), event.version);
    if (event.kind == WorkKind::kControl) daemon->on_control(event.event);
    if (event.kind == WorkKind::kSnapshot) return write_state(host, event.id, daemon->snapshot());
    if (event.kind != WorkKind::kProcess) return {};
    if (event.event == DaemonEvent::kMessage || event.event == DaemonEvent::kTimer)
      return daemon->process(event);
    daemon->on_exit(event);
    return {};
  }

  static std::string read_state(const DaemonHost& host, const Event& event) {
    std::string state = event.data;
    state.reserve(event.size);
    while (state.size() < event.size) {
      const std::string part = host.read(event.id).get();
      if (part.empty()) throw std::runtime_error("the snapshot ended early");
      state += part;
    }
    return state;
  }

  // Returns the last part, which is the answer.
  static std::string write_state(const DaemonHost& host, uint64_t work, std::string_view state) {
    for (; state.size() > kStatePartBytes; state.remove_prefix(kStatePartBytes)) {
      host.write(work, state.substr(0, kStatePartBytes)).get();
    }
    return std::string(state);
  }

  DaemonFactory create_;
  std::map<uint64_t, std::shared_ptr<std::unique_ptr<Daemon>>> instances_;
};

}  // namespace detail
}  // namespace aspen::inline v1::inline ASPEN_RELEASE_NAMESPACE
