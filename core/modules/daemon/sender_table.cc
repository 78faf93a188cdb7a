#include "core/modules/daemon/sender_table.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/mutant.h"
#include "core/kv_service/named_store.h"

namespace aspen::daemon {
namespace {

size_t reply_cost(const Reply& reply) {
  return kItemOverheadBytes + reply.data.size() + (reply.error ? reply.error->message.size() : 0);
}

// A daemon's session is its life, which is a revision. A node's is random, and seldom that small.
bool outlives_eviction(const Origin& origin) {
  if (origin.subscription != 0) return origin.is_log();
  return origin.since == 0 && origin.session < node::kNamedRevisionsEnd &&
         !ASPEN_MUTANT("daemon-forgets-sources");
}

}  // namespace

size_t SenderTable::capacity() {
  return lab_limit("daemon-senders", kSendersMax, 4);
}

SenderTable::SenderTable(const Checkpoint& checkpoint) : horizon_(checkpoint.horizon) {
  for (const Mark& source : checkpoint.outlived) outlived_[source.origin] = source;
  for (const Mark& sender : checkpoint.senders) record(sender);
}

const Mark* SenderTable::find(const Origin& origin) const {
  const auto found = latest_.find(origin);
  return found == latest_.end() ? nullptr : &found->second;
}

const Mark* SenderTable::find_source(const Origin& origin) const {
  const auto found = outlived_.find(origin);
  return found == outlived_.end() ? find(origin) : &found->second;
}

const Mark* SenderTable::find_log(uint64_t subscription) const {
  for (const auto* marks : {&latest_, &outlived_}) {
    for (const auto& [origin, mark] : *marks) {
      if (origin.node != NodeId()) break;  // logs sort first
      if (origin.is_log() && origin.subscription == subscription) return &mark;
    }
  }
  return nullptr;
}

std::vector<Origin> SenderTable::publishers() const {
  std::vector<Origin> origins;
  for (const auto& [origin, mark] : latest_) {
    if (origin.subscription != 0 && !origin.is_log()) origins.push_back(origin);
  }
  return origins;
}

void SenderTable::release(const Mark& outlived) {
  const auto found = outlived_.find(outlived.origin);
  if (found != outlived_.end() && found->second.position == outlived.position) outlived_.erase(found);
}

void SenderTable::record(const Mark& input, uint64_t floor) {
  outlived_.erase(input.origin);
  Mark& latest = latest_[input.origin];
  senders_by_age_.erase({latest.position, input.origin});
  latest = input;
  senders_by_age_.emplace(input.position, input.origin);
  if (floor > 0) drop_replies(input.origin, 0, floor - 1);
  if (latest_.size() <= capacity()) return;

  ASPEN_ASSERT(senders_by_age_.size() == latest_.size());
  const Origin evicted = senders_by_age_.begin()->second;
  senders_by_age_.erase(senders_by_age_.begin());
  if (outlives_eviction(evicted)) outlived_[evicted] = latest_.at(evicted);
  latest_.erase(evicted);
  drop_replies(evicted, 0, UINT64_MAX);
  horizon_ = std::max(horizon_, evicted.since + 1);
}

void SenderTable::keep(KeptReply kept) {
  const InputId id{kept.input.origin, kept.input.sequence};
  if (replies_.contains(id)) return;
  reply_bytes_ += reply_cost(kept.reply);
  replies_by_age_.emplace(kept.input.position, id);
  replies_.emplace(id, std::move(kept));
  while (reply_bytes_ > kRepliesBytesMax) {
    const auto [origin, sequence] = replies_by_age_.begin()->second;
    drop_replies(origin, sequence, sequence);
  }
}

const KeptReply* SenderTable::reply(const InputId& input) const {
  const auto found = replies_.find(input);
  return found == replies_.end() ? nullptr : &found->second;
}

void SenderTable::drop_replies(Origin origin, uint64_t first, uint64_t last) {
  const auto end = replies_.upper_bound({origin, last});
  for (auto it = replies_.lower_bound({origin, first}); it != end; it = replies_.erase(it)) {
    reply_bytes_ -= reply_cost(it->second.reply);
    replies_by_age_.erase({it->second.input.position, it->first});
  }
}

SenderTable SenderTable::without_replies() const {
  SenderTable table;
  table.horizon_ = horizon_;
  table.latest_ = latest_;
  table.outlived_ = outlived_;
  table.senders_by_age_ = senders_by_age_;
  return table;
}

Checkpoint SenderTable::save() const {
  ASPEN_ASSERT(replies_by_age_.size() == replies_.size() && replies_.empty() == (reply_bytes_ == 0));
  Checkpoint checkpoint{.horizon = horizon_};
  for (const auto& [origin, latest] : latest_) checkpoint.senders.push_back(latest);
  for (const auto& [id, kept] : replies_) checkpoint.replies.push_back(kept);
  for (const auto& [origin, source] : outlived_) checkpoint.outlived.push_back(source);
  return checkpoint;
}

}  // namespace aspen::daemon
