// The publishing half of a node: announces it in the mesh, and keeps publishes and flushes waiting in order.
//
// A publish that waits for credit holds up later ones on its own channel only. Otherwise a program that reads
// one channel and publishes on another could block on its own subscription.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/channel/intake.h"
#include "core/modules/channel/policy_store.h"
#include "core/modules/channel/sender.h"
#include "core/rt/event.h"

namespace aspen::channel {

class Publisher final : public Intake {
 public:
  Publisher(const module::Context& context, mesh::Mesh& mesh, PolicyStore& policies);

  // With a tally, it completes when the outcomes are known.
  module::Ordered<> publish(Publication publication, Extras extras, bool no_wait);
  module::Ordered<Report> publish_report(Publication publication, PublishOptions options);
  module::Ordered<> flush(Flush level);
  rt::Task<Result<std::shared_ptr<Ledger>>> open_ledger(rt::Cx& cx, Debts inherited);
  std::shared_ptr<Ledger> unstored_ledger() { return std::make_shared<Ledger>(router_, std::nullopt); }

  Allowance allowance(const std::string& channel) override;
  void publish_accepted(std::string channel, std::vector<std::shared_ptr<Payload>> messages) override;
  void end_allowances() { conditions_.reset(); }

  rt::Task<Result<uint64_t>> produce(rt::Cx& cx, std::string channel, ProducerOptions options);
  rt::Task<Result<std::vector<ConsumerInfo>>> consumers(rt::Cx& cx, uint64_t producer, uint32_t active_min);
  void close_producer(uint64_t producer);

  // Flushes, then closes the streams.
  rt::Task<Result<>> stop(rt::Cx& cx);

  Tail tail(const NodeId& node, uint64_t subscription);
  void on_change(const mesh::Change& change);
  void on_connected(const NodeId& node);
  void on_liveness(const NodeId& node);
  void on_policies_read(bool changed);
  void add_status(module::Counters& counters) const;

 private:
  enum class Phase : uint8_t { idle, announcing, running, stopped };

  // Publishes keep their order per channel and producer.
  using Lines = std::set<std::pair<std::string_view, uint64_t>>;

  // A waiting publish, or a flush. Destroying it leaves the line.
  struct Request : rt::ListNode<Request> {
    enum class Stage : uint8_t { publish, report, flush } stage = Stage::publish;
    Publication publication;
    size_t bytes = 0;
    bool no_wait = false;
    bool accepted = false;  // it is in accepted_
    Flush level = Flush::received;
    std::optional<uint64_t> flush_through;  // known once the earlier publishes are queued
    Result<> outcome;
    rt::Event done;

    void complete(Result<> result);
  };

  bool ready() { return phase_ == Phase::running && policies_.current() && has_caught_up(); }
  // With the subscriptions that began during a pause of this process. Their nodes did not wait for it.
  bool has_caught_up();
  // Completes and checks the publication, and returns its cost.
  Result<size_t> prepare(Publication& publication, Extras extras);
  // Whether an earlier publish on its channel waits.
  bool is_behind(const Publication& publication);
  module::Ordered<> enqueue(std::unique_ptr<Request> request);
  rt::Task<Result<>> wait(rt::Cx& cx, Request& request);
  rt::Task<Result<>> announce(rt::Cx& cx);
  void fail_waiting(const Error& why);
  void schedule() { context_.executor.at_turn_end(step_); }
  void step();
  void serve_waiting();
  // True when the request is done. `blocked`: the lines of earlier publishes that wait.
  Result<bool> advance(Request& request, const Lines& blocked);
  void expire();
  void look_around();

  module::Context context_;
  mesh::Mesh& mesh_;
  PolicyStore& policies_;
  Phase phase_ = Phase::idle;
  std::optional<TimeNs> resumed_at_;  // the last pause that it knows of
  size_t catching_up_ = 0;
  Router router_;
  std::map<NodeId, Sender> senders_;
  std::set<NodeId> unreached_;  // named in this node's record
  rt::Timer look_{context_.executor, [this] { look_around(); }};
  rt::List<Request, Request> waiting_;
  std::list<Request> accepted_;  // those of waiting_ that have no caller
  std::shared_ptr<void> conditions_;
  size_t waiting_bytes_ = 0;  // recounted by each step
  uint64_t backpressure_ = 0;
  rt::Notify subscribers_changed_;
  rt::Deferred step_{[this] { step(); }};
  rt::Timer retry_;
  rt::Timer expiry_;
};

}  // namespace aspen::channel
