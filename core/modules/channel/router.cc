#include "core/modules/channel/router.h"

#include "core/base/conflict.h"
#include "core/base/defaults_gen.h"
#include "core/base/mutant.h"

namespace aspen::channel {
namespace {

template <typename Offers, typename F>
void for_subscriptions(const Offers& offers, F visit) {
  for (const mesh::Offer& offer : offers) {
    if (offer.kind != mesh::OfferKind::subscription) continue;
    if (const auto terms = codec::decode<Terms>(offer.detail, "subscription")) visit(offer.name, *terms);
  }
}

}  // namespace

size_t Publication::cost() const {
  size_t bytes = messages.size() * cost_of(extras.get());
  for (const Bytes& data : messages) bytes += cost_of(channel, data);
  for (const auto& payload : packed) bytes += payload->cost();
  return bytes;
}

Outbox* Router::find(const NodeId& node) {
  const auto found = outboxes_.find(node);
  return found == outboxes_.end() ? nullptr : &found->second;
}

Router::Router(const PolicyTable& policies, const mesh::Peer& self, Defaults release)
    : policies_(policies), self_(self) {
  feeds_.release = release;
  feeds_.skips_silent = std::string_view(release.value(defaults::kSilentSubscribers)) == "skip";
  feeds_.keeps_vacant_groups = std::string_view(release.value(defaults::kVacantGroups)) == "keep";
}

void Router::update(const mesh::Change& change, TimeNs now) {
  const mesh::Peer& peer = change.peer;
  const NodeId& node = peer.id();
  changed_.insert(node);
  feeds_.changed = true;
  if (Outbox* old = find(node); old != nullptr && old->session() != peer.record.session) {
    if (old->presence() != Presence::left) old->abandon("the node restarted");
    outboxes_.erase(node);
  }
  if (peer.state == mesh::State::left) {
    Outbox* last = find(node);
    if (last != nullptr) last->leave(now);
    if (last != nullptr && (!last->live() || last->is_finished())) outboxes_.erase(node);
    return;
  }
  if (ASPEN_MUTANT("channel-forgets-failed-node") && !peer.live()) return void(outboxes_.erase(node));

  const auto [place, created] = outboxes_.try_emplace(node, feeds_, peer);
  Outbox& outbox = place->second;
  std::set<uint64_t> offered;
  auto add = [&](const std::string& pattern, const Terms& terms) {
    outbox.add(pattern, terms, sequence_ + replayed_);
    offered.insert(terms.subscription);
  };
  if (!created && outbox.live() && peer.live()) {
    for_subscriptions(change.removed, [&](const std::string&, const Terms& terms) {
      outbox.withdraw(terms.subscription, now);
    });
    for_subscriptions(change.added, add);
  } else {
    for_subscriptions(peer.record.offers, add);
    outbox.keep_only(offered);
  }
  const bool dated = created && !peer.live() && !ASPEN_MUTANT("channel-old-failure-is-new");
  outbox.follow(peer, dated ? peer.gone_at.value_or(now) : now);
  if (dated) outbox.expire(now);
  if (outbox.feeds().empty()) return void(outboxes_.erase(place));
  outbox.set_capabilities(peer.record.capabilities);
}

void Router::rebalance(TimeNs now) {
  if (!feeds_.changed) return;
  std::erase_if(outboxes_, [this](const auto& one) {
    if (one.second.is_finished()) changed_.insert(one.first);
    return one.second.is_finished();
  });
  feeds_.changed = false;
  expiring_ = true;
  for (auto& [id, one] : producers_) {
    if (one.selective()) admit(one, now);
  }
  settle_unknown(now);
  move_unsent(now);
  redeliver(now);
}

void Router::expire(TimeNs now) {
  rebalance(now);
  expire_backlog(now);
  settle_unknown(now);
  expiring_ = !unknown_.empty() || !feeds_.backlog.empty() || !feeds_.vacant_groups.empty();
  std::set<std::pair<TimeNs, NodeId>> failed;
  for (auto& [node, outbox] : outboxes_) {
    expiring_ |= outbox.expire(now);
    if (!outbox.live()) failed.emplace(outbox.failed_at(), node);
  }
  size_t kept = failed.size();
  for (const auto& [since, node] : failed) {
    if (kept <= kFailedNodesMax && now - since < kFailedKeepTime) break;
    outboxes_.at(node).abandon("too many nodes have failed");
    outboxes_.erase(node);
    changed_.insert(node);
    --kept;
  }
}

std::optional<Outcome> Router::judge(const Feed& feed, const Policy& policy, const std::string& channel,
                                     const Producer* producer) const {
  const Outbox& outbox = feed.outbox;
  if (feed.terms.keeper) {
    // A member would pass the message on to subscribers that the producer excludes.
    const bool restricted = producer != nullptr && (producer->selective() || producer->options->to ||
                                                    !producer->options->consumer_tags.empty());
    if (policy.retain == 0 || restricted || !outbox.membership().is_member()) return std::nullopt;
    return Outcome::pending;
  }
  if (feed.terms.publisher && feed.terms.publisher != self_.id()) return std::nullopt;
  if (producer != nullptr && producer->options->to && producer->options->to != outbox.node())
    return std::nullopt;
  if (!authorize(policy, outbox.membership(), {outbox.tags(), &outbox.capabilities()},
                 module::Action::subscribe, channel))
    return Outcome::denied;
  if (!policies_.visible(policy, self_.record.tags, outbox.tags()) &&
      !ASPEN_MUTANT("channel-crosses-subnets"))
    return Outcome::subnet;
  if (!satisfies(self_.record.tags, feed.terms.publisher_tags)) return Outcome::tags;
  if (producer == nullptr) return Outcome::pending;
  if (!satisfies(outbox.tags(), producer->options->consumer_tags)) return Outcome::tags;
  return producer->selective() && !producer->admitted.contains(feed.serial) ? Outcome::consumer_limit
                                                                            : Outcome::pending;
}

Router::Audience Router::audience(const std::string& channel, const Producer* producer) const {
  const Policy& policy = policies_.find(channel);
  Audience all;
  feeds_.routes.match(channel, all.singles);
  std::erase_if(all.singles, [&](Feed* feed) {
    const std::optional<Outcome> outcome = judge(*feed, policy, channel, producer);
    if (outcome == Outcome::pending && feed->terms.group.empty()) return false;
    if (outcome == Outcome::pending) {
      all.groups[feed->terms.group].push_back(feed);
    } else if (outcome) {
      all.refused.emplace_back(feed, *outcome);
    }
    return true;
  });
  // A direct producer waits for its consumer, and a selective one decides what a new consumer gets.
  if (producer != nullptr && (producer->selective() || producer->options->to)) return all;
  all.vacant = feeds_.vacant_groups.match(channel);
  // A member that failed before the last one closed would drop the message sooner.
  std::erase_if(all.groups, [&](const auto& group) {
    const auto vacancy = all.vacant.find(group.first);
    return vacancy != all.vacant.end() && !ASPEN_MUTANT("channel-failed-member-hides-vacancy") &&
           std::ranges::all_of(group.second, [&](const Feed* member) {
             return member->outbox.failed_at() < vacancy->second - kFailedWindowTime;
           });
  });
  for (const auto& [group, members] : all.groups) all.vacant.erase(group);
  for (const auto& [feed, outcome] : all.refused) all.vacant.erase(feed->terms.group);
  return all;
}

// Every feed is asked, so that the waits for several frozen ones overlap.
bool Router::must_wait(const Audience& audience, const Policy& policy, bool direct, TimeNs now) const {
  auto blocks = [&](Feed& feed) {
    return feed.outbox.blocks(feed, effective_overflow(policy, feed.terms, direct), now) ||
           (direct && !feed.outbox.live());
  };
  bool blocked = direct && audience.singles.empty() && audience.groups.empty();
  for (Feed* feed : audience.singles) blocked |= blocks(*feed);
  for (const auto& [group, members] : audience.groups) {
    for (Feed* member : members) blocks(*member);
    blocked |= blocks(choose(members, now));
  }
  return blocked;
}

std::vector<SharedPayload> Router::number(Publication& publication, const Producer* producer) {
  std::vector<SharedPayload> payloads;
  payloads.reserve(publication.messages.size() + publication.packed.size());
  for (auto& payload : publication.packed) {
    payload->sequence = ++sequence_;
    payloads.push_back(std::move(payload));
  }
  for (Bytes& data : publication.messages) {
    payloads.push_back(make_payload(publication.channel, std::move(data), ++sequence_, publication.extras,
                                    publication.tally, producer != nullptr ? producer->options : nullptr));
  }
  sent_[publication.channel] += payloads.size();
  return payloads;
}

void Router::distribute(const Audience& audience, std::span<const SharedPayload> payloads,
                        const Policy& policy, bool direct, TimeNs now) {
  auto note = [tally = payloads.front()->tally](const Feed& feed, Outcome outcome) {
    if (tally != nullptr && !feed.terms.keeper)
      (*tally)[{feed.outbox.node(), feed.terms.subscription}] = outcome;
  };
  auto push = [&](Feed& feed, std::span<const SharedPayload> some) {
    note(feed, Outcome::pending);
    feed.outbox.push(feed, some, effective_overflow(policy, feed.terms, direct), now);
    changed_.insert(feed.outbox.node());
  };
  for (const auto& [feed, outcome] : audience.refused) note(*feed, outcome);
  for (Feed* feed : audience.singles) push(*feed, payloads);
  // A report tells its caller that no member got the message, and the caller may publish it again.
  if (!payloads.front()->tally) feeds_.backlog.add_for_vacant(audience.vacant, payloads);
  for (const auto& [group, members] : audience.groups) {
    for (size_t i = 0; i < payloads.size(); ++i) push(take_turn(members, now), payloads.subspan(i, 1));
  }
}

void Router::replay(Feed& feed, const SharedPayload& payload, MessageKind kind, TimeNs now) {
  ++replayed_;
  feed.outbox.append(feed, {.payload = payload, .kind = kind}, now);
  changed_.insert(feed.outbox.node());
}

Result<bool> Router::try_publish(Publication& publication, TimeNs now) {
  const Policy& policy = policies_.find(publication.channel);
  ASPEN_CHECK(
      authorize(policy, self_.membership, self_.record, module::Action::publish, publication.channel));
  if (publication.ledger) return try_output(publication, policy, now);
  rebalance(now);
  if (publication.producer != 0) return try_produce(publication, policy, now);
  const Audience all = audience(publication.channel, nullptr);
  if (must_wait(all, policy, false, now)) return false;
  // A feed that keeps only some of the messages would keep the blocks of all.
  const auto thins_out = [&](const Feed* feed) {
    return effective_overflow(policy, feed->terms, false) >= Overflow::drop_newest;
  };
  if (!publication.packed.empty() &&
      (!all.groups.empty() || !all.vacant.empty() || std::ranges::any_of(all.singles, thins_out))) {
    for (const auto& payload : std::exchange(publication.packed, {}))
      publication.messages.emplace_back(payload->data);
  }
  distribute(all, number(publication, nullptr), policy, false, now);
  return true;
}

// It errs on the low side: it counts every feed that matches, whether or not it would get the message.
size_t Router::free_space(const std::string& channel) const {
  const Policy& policy = policies_.find(channel);
  if (!authorize(policy, self_.membership, self_.record, module::Action::publish, channel)) return 0;
  std::vector<Feed*> matching;
  feeds_.routes.match(channel, matching);
  size_t bytes = SIZE_MAX;
  for (const Feed* feed : matching) {
    if (sheds(effective_overflow(policy, feed->terms, false))) continue;
    if (feed->full() || feed->terms.messages_max > 0) return 0;
    bytes = std::min(bytes, feed->credit - feed->bytes);
  }
  return bytes;
}

void Router::note_refusal(const Error& why) {
  Feeds::lose(feeds_.loss, "messages were lost: " + why.message);
}

std::optional<NodeId> Router::full_node(const std::string& channel) const {
  std::vector<Feed*> matching;
  feeds_.routes.match(channel, matching);
  for (const Feed* feed : matching) {
    const Overflow overflow = effective_overflow(policies_.find(channel), feed->terms, false);
    if (feed->full() && !sheds(overflow) && (overflow == Overflow::block || !feed->frozen))
      return feed->outbox.node();
  }
  return std::nullopt;
}

void Router::report_undelivered() const {
  for (const auto& [node, outbox] : outboxes_) outbox.report_undelivered();
  feeds_.backlog.report_undelivered();
}

Result<bool> Router::flushed(uint64_t sequence, Flush level, TimeNs now) {
  const bool handled = level >= Flush::handled;
  rebalance(now);
  const Outbox* failed = nullptr;
  const Outbox* unreached = nullptr;
  for (const auto& [node, outbox] : outboxes_) {
    if (!feeds_.skips_silent && !ASPEN_MUTANT("channel-flush-skips-unreached")) {
      const Outbox::Shortfall shortfall = outbox.shortfall(sequence, now);
      // For a reliable subscription it waits as long as the node lives.
      if (shortfall == Outbox::Shortfall::in_transit && outbox.live()) return false;
      if (shortfall != Outbox::Shortfall::none) unreached = &outbox;
    }
    if (!outbox.holds(sequence, handled, now)) continue;
    if (outbox.live()) return false;
    failed = &outbox;
  }
  if (unreached != nullptr && failed == nullptr) {
    warn_of_conflict(feeds_.release, defaults::kSilentSubscribers,
                     "a flush fails for a subscriber out of reach");
    return std::unexpected(Error(
        Code::UNAVAILABLE, Applied::MAYBE,
        fmt::format("node {} subscribes, and this node cannot reach it{}", unreached->node().short_string(),
                    feeds_.alone ? " or any member; delivery goes on if the network returns"
                                 : "; allow UDP between them, or start the members with --forward all")));
  }
  for (auto& [node, outbox] : outboxes_) {
    if (outbox.bytes() > 0) outbox.note_group_losses(sequence);
  }
  if (auto loss = std::exchange(feeds_.loss, {})) return std::unexpected(*std::move(loss));
  if (failed == nullptr) {
    if (handled && feeds_.unhandled_loss) return std::unexpected(*std::exchange(feeds_.unhandled_loss, {}));
    ASPEN_TRY(const bool done, feeds_.backlog.orphans_flushed(sequence, handled));
    if (!done || level != Flush::handled_by_all || ASPEN_MUTANT("channel-flush-skips-empty-group"))
      return done;
    return feeds_.backlog.vacant_flushed(sequence);
  }
  return fail(Code::UNAVAILABLE,
              "node {} has a reliable subscription and has failed; its messages are kept for one minute",
              failed->node().short_string());
}

bool Router::complete(const Tally& tally, TimeNs now) {
  return std::ranges::all_of(tally, [&](const auto& one) {
    const Outbox* outbox = one.second == Outcome::pending ? find(one.first.first) : nullptr;
    return outbox == nullptr || outbox->unresponsive(now);
  });
}

void Router::add_status(std::map<std::string, uint64_t>& counters, TimeNs now) const {
  counters["published"] = sequence_;
  counters["producers"] = producers_.size();
  counters["dropped_total"] = feeds_.dropped;
  counters["redelivered_total"] = redelivered_;
  counters["subscribers_disconnected_total"] = feeds_.disconnected;
  sent_.report(counters, "sent_total", "channel");
  uint64_t& queued = counters["queued_bytes"];
  uint64_t& subscribers = counters["subscribers"];
  uint64_t& frozen = counters["frozen_subscribers"];
  for (const auto& [node, outbox] : outboxes_) {
    queued += outbox.bytes();
    for (const auto& [subscription, feed] : outbox.feeds()) {
      if (feed.terms.keeper) continue;
      ++subscribers;
      queued += feed.unhandled_bytes;
      if (feed.frozen || outbox.unresponsive(now)) ++frozen;
    }
  }
}

}  // namespace aspen::channel
