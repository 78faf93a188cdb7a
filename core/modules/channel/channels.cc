#include "core/modules/channel/channels.h"

#include "core/base/defaults_gen.h"
#include "core/module/tasks.h"
#include "core/modules/channel/handover.h"
#include "core/modules/channel/publisher.h"
#include "core/modules/channel/rejoin_period.h"

namespace aspen::channel {
namespace {

std::vector<Bytes> list_of(Bytes data) {
  std::vector<Bytes> one;
  one.push_back(std::move(data));
  return one;
}

class ChannelModule final : public Channels {
 public:
  ChannelModule(const module::Context& context, mesh::Mesh& mesh, Role role)
      : role_(role),
        mesh_(mesh),
        self_(context.identity.id()),
        defaults_(context.defaults),
        policies_(context, mesh,
                  [this](bool changed) {
                    publisher_.on_policies_read(changed);
                    subscriber_.pause_for_policies();
                    if (changed && keeper_.retained().on_policies_changed()) handover_.merge_again();
                  }),
        publisher_(context, mesh, policies_),
        subscriber_(context, mesh, policies_),
        keeper_(context, mesh, policies_, subscriber_),
        handover_(context, mesh, policies_, subscriber_, keeper_),
        rejoin_(context, mesh) {
    mesh.listen([this](const mesh::Change& change) {
      policies_.on_change(change);
      publisher_.on_change(change);
      subscriber_.on_change(change);
    });
  }

  std::vector<net::Subprotocol> subprotocols() override {
    return {{.id = module::kChannel,
             .version_max = kDebtsVersion,
             .required_roles = crypto::kRoleClient,
             .on_stream = [this](net::Stream& stream) { accept(stream); },
             .on_datagram = [this](net::Connection& from,
                                   BytesView datagram) { subscriber_.on_datagram(from, datagram); }}};
  }
  rt::Task<Result<>> start(rt::Cx& cx) override {
    if (role_.restarted) ASPEN_CO_CHECK(rejoin_.begin());
    if (role_.member) ASPEN_CO_CHECK(keeper_.start());
    if (role_.member && !role_.embedded) co_return co_await handover_.start(cx);
    co_return Result<>();
  }
  rt::Task<Result<>> prepare_stop(rt::Cx& cx) override {
    return role_.embedded ? Channels::prepare_stop(cx) : handover_.leave(cx);
  }
  module::Custodian* custodian() override { return &handover_; }
  rt::Task<Result<>> stop(rt::Cx& cx) override {
    rejoin_.end();
    subscriber_.stop();
    return publisher_.stop(cx);
  }
  module::Counters status() const override {
    module::Counters counters;
    keeper_.retained().add_status(counters);
    publisher_.add_status(counters);
    subscriber_.add_status(counters);
    return counters;
  }
  void on_connected(net::Connection& connection) override {
    publisher_.on_connected(connection.peer());
    if (connection.membership().is_member()) policies_.on_member_connected();
  }
  void on_disconnected(net::Connection& connection, const Error& /*why*/) override {
    publisher_.end_allowances();
    publisher_.on_liveness(connection.peer());
  }
  void on_liveness(net::Connection& connection) override { publisher_.on_liveness(connection.peer()); }
  Intake& intake() { return publisher_; }

  module::Ordered<> publish_with(std::string channel, std::vector<Bytes> messages,
                                 PublishOptions options) override {
    return publisher_.publish({std::move(channel), std::move(messages)}, {std::move(options.headers)},
                              options.no_wait);
  }
  rt::Task<Result<std::shared_ptr<Ledger>>> open_ledger(rt::Cx& cx, Debts inherited) override {
    return publisher_.open_ledger(cx, std::move(inherited));
  }
  module::Ordered<> publish_stamped(std::shared_ptr<Ledger> ledger, Stamped output) override {
    if (!ledger) ledger = publisher_.unstored_ledger();
    return publisher_.publish({.channel = std::move(output.channel),
                               .messages = list_of(std::move(output.data)),
                               .ledger = std::move(ledger),
                               .may_repeat = output.may_repeat},
                              {std::move(output.headers), std::move(output.stamp)}, false);
  }
  rt::Task<Result<>> deliver_stamped(rt::Cx& cx, Stamped output) override {
    const std::shared_ptr<Ledger> ledger = publisher_.unstored_ledger();
    const auto changed = std::make_shared<rt::Notify>();
    ledger->on_change = [changed] { changed->notify_all(); };
    module::Ordered<> queued = publish_stamped(ledger, std::move(output));
    ASPEN_CO_CHECK(co_await queued(cx));
    while (ledger->in_transit(cx.now()))
      ASPEN_CO_CHECK(co_await module::wait_until(cx, *changed, cx.after(kRedialDelayMax)));
    co_return Result<>();
  }
  module::Ordered<Report> publish_report(std::string channel, Bytes data, PublishOptions options) override {
    return publisher_.publish_report({std::move(channel), list_of(std::move(data))}, std::move(options));
  }
  module::Ordered<> flush_with(bool handled, std::string empty_groups) override {
    if (Result<> valid = check_value(defaults::kEmptyGroups, empty_groups); !valid)
      return module::ready<void>(std::move(valid));
    if (!handled) return publisher_.flush(Flush::received);
    if (empty_groups.empty()) empty_groups = defaults_.value(defaults::kEmptyGroups);
    return publisher_.flush(empty_groups == "wait" ? Flush::handled_by_all : Flush::handled);
  }

  rt::Task<Result<uint64_t>> subscribe_with(rt::Cx& cx, std::string pattern,
                                            SubscribeOptions options) override {
    return subscriber_.subscribe(cx, std::move(pattern), std::move(options));
  }
  module::Ordered<> acknowledge(uint64_t subscription) override {
    return module::ready<void>(subscriber_.acknowledge(subscription));
  }
  module::Ordered<> nack(uint64_t subscription, bool give_up) override {
    return module::ready<void>(subscriber_.nack(subscription, give_up));
  }
  module::Ordered<Statistics> statistics(uint64_t subscription) override {
    return module::ready<Statistics>(subscriber_.statistics(subscription));
  }
  rt::Task<Result<std::vector<Message>>> next(rt::Cx& cx, uint64_t subscription,
                                              uint32_t count_max) override {
    return subscriber_.next(cx, subscription, count_max);
  }
  rt::Task<Result<std::vector<MessageView>>> read(rt::Cx& cx, uint64_t subscription,
                                                  uint32_t count_max) override {
    return subscriber_.read(cx, subscription, count_max);
  }
  rt::Task<Result<>> barrier(rt::Cx& cx, uint64_t subscription) override {
    return subscriber_.barrier(cx, subscription);
  }
  rt::Task<Result<>> drain(rt::Cx& cx, uint64_t subscription) override {
    return subscriber_.drain(cx, subscription);
  }
  void close(uint64_t subscription) override { subscriber_.close(subscription); }

  rt::Task<Result<uint64_t>> produce(rt::Cx& cx, std::string channel, ProducerOptions options) override {
    return publisher_.produce(cx, std::move(channel), std::move(options));
  }
  module::Ordered<> send(uint64_t producer, std::vector<Bytes> values, PublishOptions options) override {
    return publisher_.publish({.messages = std::move(values), .producer = producer},
                              {std::move(options.headers)}, options.no_wait);
  }
  module::Ordered<> set_snapshot(uint64_t producer, Bytes state) override {
    return publisher_.publish({.messages = list_of(std::move(state)), .producer = producer, .snapshot = true},
                              {}, false);
  }
  rt::Task<Result<std::vector<ConsumerInfo>>> consumers(rt::Cx& cx, uint64_t producer,
                                                        uint32_t active_min) override {
    return publisher_.consumers(cx, producer, active_min);
  }
  void close_producer(uint64_t producer) override { publisher_.close_producer(producer); }

  // Visibility is transitive. So for what this node publishes, and for a publisher whose record has not
  // arrived, it is enough to compare with this node's subnet.
  Result<> authorize_for(const crypto::Membership& who, const std::set<std::string>* tags,
                         module::Action action, std::string_view name,
                         const NodeId* publisher) const override {
    const PolicyTable& table = policies_.table();
    const Policy& policy = table.find(name);
    if (tags == nullptr) return authorize_ticket(policy, who, action, name);
    ASPEN_CHECK(authorize(policy, who, *tags, action, name));
    const bool publishes = action == module::Action::publish;
    if (!publishes && publisher == nullptr) return {};
    const mesh::Peer* source = publishes ? nullptr : mesh_.peer(*publisher);
    const std::set<std::string>& other = (source != nullptr ? source : mesh_.peer(self_))->record.tags;
    if (publishes ? table.visible(policy, *tags, other) : table.visible(policy, other, *tags)) return {};
    return fail(Code::PERMISSION_DENIED, "the policy for {:?} keeps messages on {:?} in another subnet",
                policy.pattern, name);
  }
  rt::Task<Result<>> await_policies(rt::Cx& cx) override { return policies_.wait_until_current(cx); }

  rt::Task<Result<>> set_policy(rt::Cx& cx, std::string pattern, Policy policy) override {
    policy.pattern = std::move(pattern);
    return policies_.set(cx, std::move(policy));
  }
  rt::Task<Result<>> remove_policy(rt::Cx& cx, std::string pattern) override {
    return policies_.remove(cx, std::move(pattern));
  }
  rt::Task<Result<std::vector<Policy>>> policies(rt::Cx& cx) override { return policies_.list(cx); }
  rt::Task<Result<>> set_subnet_rules(rt::Cx& cx, std::vector<std::string> rules) override {
    return policies_.set_subnet_rules(cx, {std::move(rules)});
  }
  rt::Task<Result<SubnetRules>> subnet_rules(rt::Cx& cx) override { return policies_.subnet_rules(cx); }
  rt::Task<Result<std::vector<SubnetNode>>> subnet_nodes(rt::Cx& cx) override {
    return policies_.subnet_nodes(cx);
  }

 private:
  void accept(net::Stream& stream) {
    stream.on_frame([this, &stream](const Bytes& frame) {
      stream.on_frame(nullptr);
      if (const Result<> served = serve(stream, frame); !served)
        stream.reset(served.error().code, served.error().message);
    });
  }
  Result<> serve(net::Stream& stream, const Bytes& frame) {
    ASPEN_TRY(const FirstFrame first, codec::decode<FirstFrame>(frame, "first channel frame"));
    if (const auto* open = std::get_if<Open>(&first)) return subscriber_.accept(stream, *open);
    if (const auto* request = std::get_if<HistoryRequest>(&first))
      return keeper_.accept(stream, {*request}, /*paged=*/false);
    if (const auto* request = std::get_if<PagesRequest>(&first))
      return keeper_.accept(stream, *request, /*paged=*/true);
    const uint64_t subscription = std::get<TailRequest>(first).subscription;
    ASPEN_CHECK(stream.send(codec::encode(publisher_.tail(stream.connection().peer(), subscription))));
    stream.finish();
    return {};
  }

  const Role role_;
  const mesh::Mesh& mesh_;
  const NodeId self_;
  const Defaults defaults_;
  PolicyStore policies_;
  Publisher publisher_;
  Subscriber subscriber_;
  Keeper keeper_;
  Handover handover_;
  RejoinPeriod rejoin_;
};

}  // namespace

Intake& intake_of(Channels& channels) {
  return static_cast<ChannelModule&>(channels).intake();
}

std::unique_ptr<Channels> Channels::make(const module::Context& context, mesh::Mesh& mesh, Role role) {
  return std::make_unique<ChannelModule>(context, mesh, role);
}

}  // namespace aspen::channel
