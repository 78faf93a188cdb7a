#include "core/modules/channel/retained.h"

#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/module/usage.h"
#include "core/modules/channel/payload.h"

namespace aspen::channel {
namespace {

bool covers_many(std::string_view pattern) {
  return pattern.find_first_of("*>") != std::string_view::npos;
}

// Sequences rise among the messages that have the same one.
auto series_of(const auto& message) {
  return std::tuple(message.publisher, message.session, std::string_view(message.channel));
}

}  // namespace

size_t retained_cost(const Message& message) {
  return cost_of(message.channel, message.data) + cost_of(message.headers) + message.cause.size();
}

Sighting sighting_of(const KeptMessage& kept) {
  const Message& message = kept.message;
  return {message.channel, message.publisher, message.session, message.sequence, kept.stored_at};
}

std::optional<uint64_t> Retained::known_since(const Message& message) const {
  const SeriesView series = series_of(message);
  uint64_t time = UINT64_MAX;
  const auto later = sequences_.lower_bound({series, message.sequence});
  if (later != sequences_.end() && later->first.first == series) time = later->second.first - 1;
  const auto last = replaced_.find(series);
  if (last != replaced_.end() && last->second.first >= message.sequence)
    time = std::min(time, last->second.second);
  return time == UINT64_MAX ? std::nullopt : std::optional(time);
}

// This member may have the original only as a copy, of which its subscription knows nothing.
bool Retained::repeats_output(const Message& message) const {
  const auto channel = channels_.find(message.channel);
  if (message.kind != MessageKind::redelivered || !message.stamp || channel == channels_.end()) return false;
  return std::ranges::any_of(channel->second, [&](const Arrival& arrival) {
    const std::optional<Stamp>& kept = messages_.at(arrival)->message.stamp;
    return kept && kept->daemon == message.stamp->daemon && kept->life == message.stamp->life &&
           kept->sequence >= message.stamp->sequence;
  });
}

void Retained::add(Message message, Share share, WallNs now) {
  if (known_since(message) || repeats_output(message)) return;
  // The channels of lost messages are unknown. While a publisher only replaces messages, none is missing.
  if (message.missed > 0 && vacancies(message.channel) > 0)
    add_cut(policies_.find(message.channel).pattern, message.missed);
  if (message.stamp) message.stamp->cause = {};  // the message has it too
  newest_ = std::max(newest_ + 1, static_cast<uint64_t>(std::max<WallNs>(now, 0)));
  insert(std::make_shared<KeptMessage>(std::move(message), share, newest_));
}

void Retained::link(const Kept& kept) {
  const auto& [message, share, stored_at] = *kept;
  const Arrival arrival(stored_at, ++serial_);
  Pool& pool = pools_[policies_.find(message.channel).pattern];
  pool.arrivals.emplace(share, arrival);
  pool.bytes.add(share, retained_cost(message));
  channels_[message.channel].insert(arrival);
  sequences_.emplace(std::pair(series_of(message), message.sequence), arrival);
  messages_.emplace(arrival, kept);
}

void Retained::insert(const Kept& kept) {
  const Message& message = kept->message;
  const Policy& policy = policies_.find(message.channel);
  if (policy.retain == 0) return;
  link(kept);
  const Pool& pool = pools_.at(policy.pattern);
  const std::set<Arrival>& channel = channels_.at(message.channel);
  if (channel.size() > policy.retain) evict(*channel.begin());
  if (const auto cut = cuts_.extract(message.channel)) add_cut(cut.key(), cut.mapped());
  while (pool.bytes.total() > bytes_max_) {
    // A message that does not fit alone displaces no other.
    const auto own = sequences_.find({series_of(message), message.sequence});
    const bool too_large = own != sequences_.end() && retained_cost(message) > bytes_max_;
    const Kept lost =
        evict(too_large ? own->second : pool.arrivals.lower_bound({pool.bytes.largest(), Arrival()})->second);
    if (!ASPEN_MUTANT("channel-cut-not-counted")) add_cut(lost->message.channel, 1);
    report_loss(
        "a retained message on {:?} was dropped, because the policy for {:?} holds {} MiB; raise "
        "retained_mib "
        "in the members' ASPEN_LIMITS",
        lost->message.channel, policy.pattern, bytes_max_ >> 20);
  }
}

Retained::Kept Retained::unlink(Arrival arrival) {
  Kept kept = std::move(messages_.extract(arrival).mapped());
  const Message& message = kept->message;
  Pool& pool = pools_.at(policies_.find(message.channel).pattern);
  pool.arrivals.erase({kept->share, arrival});
  pool.bytes.remove(kept->share, retained_cost(message));
  sequences_.erase({series_of(message), message.sequence});
  const auto channel = channels_.find(message.channel);
  channel->second.erase(arrival);
  if (channel->second.empty()) channels_.erase(channel);
  return kept;
}

Retained::Kept Retained::evict(Arrival arrival) {
  Kept evicted = unlink(arrival);
  if (!known_since(evicted->message)) note_replaced(sighting_of(*evicted));
  return evicted;
}

size_t Retained::vacancies(std::string_view channel) const {
  const size_t retain = policies_.find(channel).retain;
  const auto found = channels_.find(channel);
  return found == channels_.end() ? retain : retain - std::min(retain, found->second.size());
}

void Retained::add_cut(const std::string& pattern, uint64_t count) {
  if (vacancies(pattern) == 0) return;
  const bool fits = cuts_.size() < kCutChannelsMax || cuts_.contains(pattern);
  const std::string& key = fits ? pattern : policies_.find(pattern).pattern;
  uint64_t& total = cuts_[key];
  total += count;
  if (!covers_many(key)) total = std::min<uint64_t>(total, vacancies(key));
}

void Retained::backdate(const Sighting& seen) {
  const SeriesView series = series_of(seen);
  uint64_t sequence = seen.sequence;
  for (uint64_t time = seen.stored_at; time > 0; --time) {
    auto own = sequences_.upper_bound({series, sequence});
    if (own == sequences_.begin()) return;
    --own;
    if (own->first.first != series || own->second.first <= time) return;
    const Kept kept = unlink(own->second);
    kept->stored_at = time;
    link(kept);
    sequence = kept->message.sequence - 1;
  }
}

void Retained::adopt(KeptMessage copied) {
  if (sequences_.contains({series_of(copied.message), copied.message.sequence})) return;
  if (copied.stored_at == 0) copied.stored_at = --oldest_;
  copied.stored_at = std::min(copied.stored_at, known_since(copied.message).value_or(UINT64_MAX));
  newest_ = std::max(newest_, copied.stored_at);
  Sighting earlier = sighting_of(copied);
  --earlier.stored_at;
  backdate(earlier);
  insert(std::make_shared<KeptMessage>(std::move(copied)));
}

void Retained::note_replaced(const Sighting& seen) {
  const Series series(seen.publisher, seen.session, seen.channel);
  auto& [sequence, time] = replaced_[series];
  if (seen.sequence < sequence || (seen.sequence == sequence && seen.stored_at >= time)) return;
  replaced_by_time_.erase({time, series});
  sequence = seen.sequence;
  time = seen.stored_at;
  replaced_by_time_.emplace(time, series);
  if (replaced_.size() > kReplacedMax)
    replaced_.erase(replaced_by_time_.extract(replaced_by_time_.begin()).value().second);
}

void Retained::adopt_cut(const Cut& cut) {
  const auto own = cuts_.find(cut.pattern);
  const uint64_t counted = own != cuts_.end() ? own->second : 0;
  if (cut.count > counted) add_cut(cut.pattern, cut.count - counted);
}

std::vector<Sighting> Retained::replaced() const {
  std::vector<Sighting> all;
  all.reserve(replaced_.size());
  for (const auto& [series, last] : replaced_) {
    const auto& [publisher, session, channel] = series;
    all.push_back({channel, publisher, session, last.first, last.second});
  }
  return all;
}

bool Retained::on_policies_changed() {
  const uint64_t known = std::exchange(policies_revision_, policies_.revision());
  const auto cuts = std::exchange(cuts_, {});
  channels_.clear();
  sequences_.clear();
  pools_.clear();
  const size_t outdated = std::erase_if(messages_, [&](const auto& one) {
    return policies_.retains_only_after(one.second->message.channel, known);
  });
  for (auto& [arrival, kept] : std::exchange(messages_, {})) insert(kept);
  for (const auto& [pattern, count] : cuts) {
    if (!policies_.retains_only_after(pattern, known)) add_cut(pattern, count);
  }
  return outdated > 0;
}

Retained::Found Retained::find(std::string_view pattern,
                               const std::function<bool(const std::string&)>& allowed) const {
  const std::string_view prefix = pattern.substr(0, pattern.find_first_of("*>"));
  const auto wanted = [&](const std::string& channel) {
    return matches(pattern, channel) && allowed(channel);
  };
  std::vector<Arrival> arrivals;
  for (auto it = channels_.lower_bound(prefix); it != channels_.end() && it->first.starts_with(prefix);
       ++it) {
    if (wanted(it->first)) arrivals.insert(arrivals.end(), it->second.begin(), it->second.end());
  }
  std::ranges::sort(arrivals);
  Found found;
  found.policies = policies_revision_;
  for (const Arrival& arrival : arrivals) found.messages.push_back(messages_.at(arrival));
  if (!covers_many(pattern) && vacancies(pattern) == 0) return found;
  for (const auto& [name, count] : cuts_) {
    if (covers_many(name) ? overlap(name, pattern) : wanted(name)) found.cuts.push_back({name, count});
  }
  return found;
}

void Retained::add_status(std::map<std::string, uint64_t>& counters) const {
  counters["retained"] = size();
  for (const auto& [pattern, pool] : pools_)
    module::note_use(counters, "retained_bytes", pool.bytes.total(), bytes_max_, pattern);
}

}  // namespace aspen::channel
