#include "core/module/wiring.h"
#include "core/modules/channel/channels.h"
#include "core/modules/channel/limits.h"

namespace aspen::channel {
namespace {

std::optional<module::AuditEvent> audit_policy(const kv::Op& change) {
  const Bytes pattern = change.key.substr(1);
  if (pattern == " subnets") return module::AuditEvent{"subnet-rules-set", {}};
  return module::AuditEvent{change.kind == kv::Op::Kind::put ? "channel-policy-set" : "channel-policy-remove",
                            pattern};
}

constexpr module::AreaRule kAreas[] = {
    {.area = module::Area::channel_policy,
     .read = module::kAnyTicket,
     .write = module::kOnlyAdmin,
     .audit = audit_policy},
};

constexpr module::Metric kMetrics[] = {
    {"channels_published_total", "Messages that this node published."},
    {"channels_delivered_total", "Messages delivered to this node's subscriptions."},
    {"channels_missed_total", "Messages that this node's subscriptions lost."},
    {"channels_given_up_total", "Messages that reliable queue groups here dropped after their last attempt."},
    {"channels_refused_total", "Incoming messages that this node refused."},
    {"channels_sent_total", "Messages published, by channel."},
    {"channels_received_total", "Messages received, by channel."},
    {"channels_subscriptions", "Open subscriptions of this node."},
    {"channels_subscribers", "Subscriptions that this node publishes to."},
    {"channels_frozen_subscribers", "Subscribers that have stopped reading."},
    {"channels_queued_bytes", "Bytes queued for subscribers."},
    {"channels_waiting_bytes", "Bytes of publishes that wait for queue space."},
    {"channels_unread_bytes", "Received bytes that the program has not read."},
    {"channels_producers", "Open producers of this node."},
    {"channels_retained", "Retained messages that this node keeps."},
    {"channels_backpressure_total", "Publishes refused because a subscriber was full."},
    {"channels_dropped_total", "Messages dropped for slow subscribers."},
    {"channels_redelivered_total", "Messages that were sent again."},
    {"channels_datagrams_total", "Datagrams received for lossy subscriptions."},
    {"channels_disconnected_total", "Subscriptions of this node that ended by overflow."},
    {"channels_subscribers_disconnected_total", "Subscribers of this node that ended by overflow."},
};

constexpr module::Limit kLimits[] = {
    {"channel_policies", "channel policies", "remove some", kPoliciesMax, {}, module::Area::channel_policy},
    {"retained_bytes", "retained bytes of a channel policy",
     "raise retained_mib in the members' ASPEN_LIMITS, or retain less"},
};

module::Made make_module(const module::Wiring& wiring) {
  const bool embedded = wiring.node.options().mode == node::Mode::embedded;
  const bool reopened = wiring.node.reopened() && !embedded;
  return Channels::make(wiring.context, wiring.get<mesh::Mesh>(),
                        {wiring.node.holds_default_store(), reopened, embedded});
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "channels",
                                            .needs = "mesh",
                                            .make = make_module,
                                            .areas = kAreas,
                                            .metrics = kMetrics,
                                            .limits = kLimits};

}  // namespace aspen::channel
