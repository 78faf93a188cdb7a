// Publish and subscribe, directly between peers.
//
// A channel name is segments joined by `/`. In a pattern, `*` matches one segment and a final `>` one or
// more. Each subscription gets a publisher's messages in order, and is told how many it missed.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/base/defaults.h"
#include "core/modules/channel/debts.h"
#include "core/modules/mesh/mesh.h"

namespace aspen::channel {

class Ledger;

// A message of a daemon or an actor.
struct Stamped {
  std::string channel;
  Bytes data;
  Stamp stamp;
  module::Headers headers = {};
  bool may_repeat = false;  // an earlier host may have published it
};

struct Role {
  bool member = false;     // it retains messages for late joiners
  bool restarted = false;  // a member that may have forgotten running subscribers
  bool embedded = false;
};

class Channels : public module::Module {
 public:
  static std::unique_ptr<Channels> make(const module::Context& context, mesh::Mesh& mesh, Role role);

  // Completes when the messages are queued for every subscriber. After an error none of them is queued.
  virtual module::Ordered<> publish_with(std::string channel, std::vector<Bytes> messages,
                                         PublishOptions options) = 0;
  module::Ordered<> publish(std::string channel, std::vector<Bytes> messages) {
    return publish_with(std::move(channel), std::move(messages), {});
  }
  // See ledger.h. Publish a ledger's outputs in order, and one at a time. `ledger` is null for a daemon that
  // was stopped.
  virtual rt::Task<Result<std::shared_ptr<Ledger>>> open_ledger(rt::Cx& cx, Debts inherited) = 0;
  virtual module::Ordered<> publish_stamped(std::shared_ptr<Ledger> ledger, Stamped output) = 0;
  // Publishes one that has no ledger, and waits while it is in transit to a live node.
  virtual rt::Task<Result<>> deliver_stamped(rt::Cx& cx, Stamped output) = 0;
  // Completes when each subscriber's node has answered, or has been silent for kFreezeTime.
  virtual module::Ordered<Report> publish_report(std::string channel, Bytes data, PublishOptions options) = 0;
  // Completes when the subscribers' nodes have all that was published before; with `handled`, when reliable
  // groups have also acknowledged it. Skips a node that has not answered for kFreezeTime, unless its
  // subscription is reliable. Errors: UNAVAILABLE (such a node has failed).
  // `empty_groups` is a value of defaults::kEmptyGroups.
  virtual module::Ordered<> flush_with(bool handled, std::string empty_groups) = 0;

  // Completes once the known publishers have the subscription.
  virtual rt::Task<Result<uint64_t>> subscribe_with(rt::Cx& cx, std::string pattern,
                                                    SubscribeOptions options) = 0;
  // Without retained messages.
  rt::Task<Result<uint64_t>> subscribe(rt::Cx& cx, std::string pattern) {
    return subscribe_with(cx, std::move(pattern), {.skip_retained = true});
  }
  // Waits for a message and returns a bounded batch; empty once the subscription is closed. Cancelling loses
  // nothing. `count_max` 0: sized to the reader's pace. A reader that does not call again within kFreezeTime
  // is frozen and can lose messages. Errors: BACKPRESSURE (it was disconnected).
  virtual rt::Task<Result<std::vector<Message>>> next(rt::Cx& cx, uint64_t subscription,
                                                      uint32_t count_max) = 0;
  // The same without copies.
  virtual rt::Task<Result<std::vector<MessageView>>> read(rt::Cx& cx, uint64_t subscription,
                                                          uint32_t count_max) = 0;
  // In a reliable group, acknowledges the messages that were read. next() does so too. In any subscription it
  // restarts kFreezeTime.
  virtual module::Ordered<> acknowledge(uint64_t subscription) = 0;
  // In a reliable group, has the next read return the last batch again, after a delay. With `give_up`, or
  // after the last attempt, reports its loss instead. Errors: INVALID_ARGUMENT (another subscription).
  virtual module::Ordered<> nack(uint64_t subscription, bool give_up) = 0;
  virtual module::Ordered<Statistics> statistics(uint64_t subscription) = 0;
  // Completes once next(), called by another task, has returned or counted as missed all that live publishers
  // had queued for the subscription before this call. Errors: NOT_FOUND (it is closed).
  virtual rt::Task<Result<>> barrier(rt::Cx& cx, uint64_t subscription) = 0;
  // Stops new messages, and completes when those in transit have arrived. Reads then end after the last one.
  // In a reliable group they end as soon as the publishers can give the unread ones to other members.
  virtual rt::Task<Result<>> drain(rt::Cx& cx, uint64_t subscription) = 0;
  virtual void close(uint64_t subscription) = 0;

  // Typed streams (docs/guides/streams.md). A producer publishes on one channel; its consumers are
  // subscriptions.
  virtual rt::Task<Result<uint64_t>> produce(rt::Cx& cx, std::string channel, ProducerOptions options) = 0;
  virtual module::Ordered<> send(uint64_t producer, std::vector<Bytes> values, PublishOptions options) = 0;
  // A new consumer gets the last snapshot and all values since.
  virtual module::Ordered<> set_snapshot(uint64_t producer, Bytes state) = 0;
  // Completes once at least `active_min` are active.
  virtual rt::Task<Result<std::vector<ConsumerInfo>>> consumers(rt::Cx& cx, uint64_t producer,
                                                                uint32_t active_min) = 0;
  virtual void close_producer(uint64_t producer) = 0;

  // For modules that use channels on behalf of another ticket: whether the policy lets `who` do the same
  // from a node with `tags` (null: with any). A message is judged by the subnet of its `publisher`.
  // Requires: await_policies() or subscribe() has completed. Errors: PERMISSION_DENIED.
  virtual Result<> authorize_for(const crypto::Membership& who, const std::set<std::string>* tags,
                                 module::Action action, std::string_view name,
                                 const NodeId* publisher) const = 0;
  virtual rt::Task<Result<>> await_policies(rt::Cx& cx) = 0;

  // These need the store's quorum. A change completes when it is in force on the nodes in reach.
  virtual rt::Task<Result<>> set_policy(rt::Cx& cx, std::string pattern, Policy policy) = 0;
  virtual rt::Task<Result<>> remove_policy(rt::Cx& cx, std::string pattern) = 0;
  virtual rt::Task<Result<std::vector<Policy>>> policies(rt::Cx& cx) = 0;
  virtual rt::Task<Result<>> set_subnet_rules(rt::Cx& cx, std::vector<std::string> rules) = 0;
  virtual rt::Task<Result<SubnetRules>> subnet_rules(rt::Cx& cx) = 0;
  // Of the live nodes.
  virtual rt::Task<Result<std::vector<SubnetNode>>> subnet_nodes(rt::Cx& cx) = 0;
};

}  // namespace aspen::channel
