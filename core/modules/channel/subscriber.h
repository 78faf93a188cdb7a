// The subscribing half of a node: offers its subscriptions in the mesh, fills their inboxes from publishers'
// streams, and acknowledges once per loop iteration.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/series.h"
#include "core/modules/channel/inbox.h"
#include "core/modules/channel/policy_store.h"
#include "core/rt/notify.h"

namespace aspen::channel {

class Subscriber {
 public:
  Subscriber(const module::Context& context, mesh::Mesh& mesh, PolicyStore& policies);

  rt::Task<Result<uint64_t>> subscribe(rt::Cx& cx, std::string pattern, SubscribeOptions options);
  // Offers a subscription, without checks and without waiting for publishers.
  Result<uint64_t> open(std::string pattern, Terms terms);
  // Returns when the publishers know all subscriptions.
  rt::Task<Result<>> announce(rt::Cx& cx);
  rt::Task<Result<std::vector<Message>>> next(rt::Cx& cx, uint64_t id, uint32_t count_max);
  rt::Task<Result<std::vector<MessageView>>> read(rt::Cx& cx, uint64_t id, uint32_t count_max);
  rt::Task<Result<>> barrier(rt::Cx& cx, uint64_t id);
  rt::Task<Result<>> drain(rt::Cx& cx, uint64_t id);
  // Errors: CANCELLED (it is closed).
  Result<> acknowledge(uint64_t id);
  Result<> nack(uint64_t id, bool give_up);
  Result<Statistics> statistics(uint64_t id);
  void close(uint64_t id);
  void stop();

  Result<> accept(net::Stream& stream, const Open& opening);
  void on_datagram(net::Connection& connection, BytesView datagram);
  void on_change(const mesh::Change& change) {
    forget_if_left({change.peer.id(), change.peer.record.session});
    pause_for_policies();
  }
  // Pauses the publishers' streams while changed policies are read, and resumes them afterwards. A publisher
  // may have read them sooner, and the old ones would refuse what the new ones allow.
  void pause_for_policies();
  void add_status(module::Counters& counters) const;

 private:
  struct Subscription {
    Subscription(mesh::Offer offered, Terms terms) : offer(std::move(offered)), inbox(std::move(terms)) {}
    mesh::Offer offer;
    Inbox inbox;
    rt::Notify changed;
    bool as_json = false;
    bool drained = false;  // nothing more is awaited
    uint32_t attempts_max = kAttemptsDefault;
    uint64_t missed_reported = 0;
  };
  // A publisher's current stream.
  struct Link {
    net::Stream* stream = nullptr;
    Origin origin;
    std::set<std::string> tags;
  };
  // What applies to a publisher's messages on one channel.
  struct Access {
    const Policy* policy = nullptr;
    bool may_publish = false;
    bool may_subscribe = false;
  };
  // A target of a message on one channel.
  struct Recipient {
    uint64_t id = 0;
    Subscription* subscription = nullptr;  // null if it is closed
    bool wanted = false;
  };

  Subscription* find(uint64_t id);
  // Waits until all that live publishers have queued for the subscription has arrived, or it is closed.
  rt::Task<Result<>> await_tails(rt::Cx& cx, uint64_t id);
  bool is_gone(const Origin& publisher) const;
  // The messages of a reliable group's member that no publisher can redeliver.
  size_t stranded(const Inbox& inbox) const;
  void put_stranded_first(Inbox& inbox) const;
  bool has_work_left(const Subscription& subscription) const;
  rt::Task<Result<>> fetch_retained(rt::Cx& cx, uint64_t id);
  static void report_missed(Subscription& subscription);
  void report_all_missed();
  const mesh::Record& own_record() const { return mesh_.peer(context_.identity.id())->record; }
  Result<> deliver(const Link& link, BytesView frame);
  Access access(const Link& link, std::string_view channel) const;
  Recipient find_recipient(const Link& link, const Access& access, std::string_view channel, uint64_t id);
  Outcome deliver(const Link& link, const Policy& policy, const Recipient& to, const Target& target,
                  const SharedPayload& payload, bool direct);
  const Link* link_of(net::Stream& stream) const;
  void detach(net::Stream& stream);
  void reject(net::Stream& stream, const Error& why);
  void forget_if_left(const Origin& origin);
  void forget(Origin origin);
  // The subscriptions to put in the next Ack for `origin`.
  std::set<uint64_t>& owe_ack(const Origin& origin);
  void note_read(uint64_t id, const Inbox& inbox);
  void report_reads();
  void send_acks();
  Result<> send_ack(const Link& link, const std::set<uint64_t>& ids);

  module::Context context_;
  mesh::Mesh& mesh_;
  PolicyStore& policies_;
  std::map<uint64_t, Subscription> subscriptions_;
  uint64_t last_id_ = 0;
  std::map<NodeId, Link> links_;
  bool paused_ = false;
  std::map<Origin, TimeNs> absent_;  // publishers without a stream, and since when
  bool absent_overflowed_ = false;   // so an unknown publisher may be a forgotten one
  std::map<Origin, std::set<uint64_t>> owed_;
  std::set<uint64_t> read_;  // subscriptions that were read since the last report
  uint64_t delivered_ = 0;
  uint64_t missed_ = 0;
  uint64_t given_up_ = 0;
  uint64_t refused_ = 0;
  uint64_t disconnected_ = 0;
  uint64_t datagrams_ = 0;
  module::CounterByName received_;
  rt::Deferred ack_{[this] { send_acks(); }};
  rt::Timer report_;
  rt::Timer missed_report_{context_.executor, [this] { report_all_missed(); }};
  TimeNs missed_report_after_ = 0;
};

}  // namespace aspen::channel
