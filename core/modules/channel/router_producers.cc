// The part of Router that serves typed streams: admits consumers, limits egress, and brings late joiners up
// to date.
#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/modules/channel/router.h"

namespace aspen::channel {

void Producer::charge(size_t bytes, TimeNs now) {
  if (options->bytes_per_second == 0) return;
  constexpr double kDebtSecondsMax = 1e9;  // keeps the time in range
  const double seconds = static_cast<double>(std::max<DurationNs>(paid_at - now, 0)) / kSecond +
                         static_cast<double>(bytes) / static_cast<double>(options->bytes_per_second);
  paid_at = now + static_cast<DurationNs>(std::min(seconds, kDebtSecondsMax) * kSecond);
}

Result<uint64_t> Router::open_producer(std::string channel, ProducerOptions options) {
  ASPEN_CHECK(
      authorize(policies_.find(channel), self_.membership, self_.record, module::Action::publish, channel));
  if (producers_.size() >= kProducersMax)
    return fail(Code::LIMIT_EXCEEDED, "this node has {} producers, which is the limit; close some",
                kProducersMax);
  producers_.try_emplace(++last_producer_, std::move(channel),
                         std::make_shared<ProducerOptions>(std::move(options)));
  feeds_.changed = true;
  return last_producer_;
}

Result<Producer*> Router::producer(uint64_t id) {
  if (const auto found = producers_.find(id); found != producers_.end()) return &found->second;
  return std::unexpected(Error(Code::CANCELLED, Applied::NO, "the producer is closed"));
}

Result<bool> Router::try_produce(Publication& publication, const Policy& policy, TimeNs now) {
  ASPEN_TRY(Producer* const source, producer(publication.producer));
  const Audience all = audience(source->channel, source);
  if (publication.snapshot) {
    const bool first = source->log.empty();
    source->log = number(publication, source);
    source->log_bytes = 0;
    if (first) {
      for (Feed* feed : all.singles) {
        if (source->admitted.contains(feed->serial)) catch_up(*source, *feed, now);
      }
      admit(*source, now);
    }
    return true;
  }
  const size_t logged_bytes = source->log.empty() ? 0 : publication.cost();
  if (source->log_bytes + logged_bytes > kDeltaBytesMax) {
    return fail(Code::LIMIT_EXCEEDED,
                "the values of {} since its snapshot would take over {} bytes; set a new snapshot",
                quoted(source->channel, module::kNameBytesMax), kDeltaBytesMax);
  }
  const bool direct = source->options->to.has_value();
  if (must_wait(all, policy, direct, now) || source->paid_at - now > kEgressBurstTime) return false;
  const std::vector<SharedPayload> payloads = number(publication, source);
  distribute(all, payloads, policy, direct, now);
  for (const SharedPayload& payload : payloads) {
    source->charge(payload->data.size() * (all.singles.size() + all.groups.size()), now);
    if (logged_bytes > 0 && !ASPEN_MUTANT("channel-snapshot-without-deltas")) source->log.push_back(payload);
  }
  source->log_bytes += logged_bytes;
  return true;
}

// First come, first served. A consumer on a failed node keeps its place until another needs it.
void Router::admit(Producer& producer, TimeNs now) {
  Audience all = audience(producer.channel, &producer);
  std::vector<Feed*> present = std::move(all.singles);
  for (const auto& [group, members] : all.groups)
    present.insert(present.end(), members.begin(), members.end());
  std::ranges::sort(all.refused, {}, [](const auto& one) { return one.first->serial; });
  const size_t places = producer.options->consumers_max == 0 ? SIZE_MAX : producer.options->consumers_max;
  for (const auto& [feed, outcome] : all.refused) {
    if (outcome != Outcome::consumer_limit || !feed->outbox.live()) continue;
    if (present.size() >= places) {
      const auto failed = std::ranges::find_if(present, [](const Feed* one) { return !one->outbox.live(); });
      if (failed == present.end()) break;
      present.erase(failed);
    }
    present.push_back(feed);
    if (feed->terms.group.empty()) catch_up(producer, *feed, now);
  }
  producer.admitted.clear();
  for (const Feed* feed : present) producer.admitted.insert(feed->serial);
}

void Router::catch_up(Producer& producer, Feed& feed, TimeNs now) {
  for (const SharedPayload& payload : producer.log) {
    replay(feed, payload, payload == producer.log.front() ? MessageKind::snapshot : MessageKind::live, now);
    producer.charge(payload->data.size(), now);
  }
}

std::vector<ConsumerInfo> Router::consumers(const Producer& producer, TimeNs now) {
  rebalance(now);
  std::vector<Feed*> matching;
  feeds_.routes.match(producer.channel, matching);
  const Policy& policy = policies_.find(producer.channel);
  std::vector<ConsumerInfo> found;
  for (const Feed* feed : matching) {
    const std::optional<Outcome> outcome = judge(*feed, policy, producer.channel, &producer);
    if (!outcome || feed->terms.keeper || !feed->outbox.live()) continue;
    found.push_back({feed->outbox.node(), feed->terms.subscription,
                     outcome == Outcome::pending ? kActiveConsumer : to_string(*outcome),
                     feed->messages_total, feed->bytes_total, feed->dropped_total, feed->bytes});
  }
  return found;
}

}  // namespace aspen::channel
