#include "core/modules/channel/retained.h"

#include "core/modules/channel/payload.h"

namespace aspen::channel {
namespace {

size_t retained_cost(const Message& message) {
  return cost_of(message.channel, message.data) + cost_of(message.headers) + message.cause.size();
}

}  // namespace

void Retained::add(Message message, Share share) {
  const Policy& policy = policies_.find(message.channel);
  if (policy.retain == 0) return;
  Pool& pool = pools_[policy.pattern];
  std::list<uint64_t>& channel = channels_[message.channel];
  channel.push_back(++arrivals_);
  pool.arrivals.emplace(share, arrivals_);
  pool.bytes.add(share, retained_cost(message));
  message.stamp.reset();
  messages_.emplace(arrivals_, Kept{std::move(message), share});
  if (channel.size() > policy.retain) evict(pool, channel.front());
  while (pool.bytes.total() > kRetainedBytesMax)
    evict(pool, pool.arrivals.lower_bound({pool.bytes.largest(), 0})->second);
}

void Retained::evict(Pool& pool, uint64_t arrival) {
  const auto evicted = messages_.extract(arrival);
  const auto& [message, share] = evicted.mapped();
  pool.arrivals.erase({share, arrival});
  pool.bytes.remove(share, retained_cost(message));
  const auto channel = channels_.find(message.channel);
  channel->second.erase(std::ranges::find(channel->second, arrival));
  if (channel->second.empty()) channels_.erase(channel);
}

void Retained::on_policies_changed() {
  channels_.clear();
  pools_.clear();
  for (auto& [arrival, kept] : std::exchange(messages_, {})) add(std::move(kept.message), kept.share);
}

std::vector<Message> Retained::find(std::string_view pattern,
                                    const std::function<bool(const std::string&)>& allowed) const {
  const std::string_view prefix = pattern.substr(0, pattern.find_first_of("*>"));
  std::vector<uint64_t> arrivals;
  for (auto it = channels_.lower_bound(prefix); it != channels_.end() && it->first.starts_with(prefix);
       ++it) {
    if (matches(pattern, it->first) && allowed(it->first))
      arrivals.insert(arrivals.end(), it->second.begin(), it->second.end());
  }
  std::ranges::sort(arrivals, std::greater());
  std::vector<Message> found;
  size_t bytes = 0;
  for (const uint64_t arrival : arrivals) {
    const Message& message = messages_.at(arrival).message;
    bytes += retained_cost(message);
    if (bytes > kRetainedBytesMax) break;
    found.push_back(message);
  }
  std::ranges::reverse(found);
  return found;
}

}  // namespace aspen::channel
