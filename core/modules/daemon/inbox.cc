#include "core/modules/daemon/inbox.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/hash.h"
#include "core/base/mutant.h"

namespace aspen::daemon {
namespace {

std::optional<Origin> source_origin(const Input& input) {
  if (!input.source || input.kind == EventKind::timer) return {};
  Origin origin = origin_of_daemon(input.source->daemon, input.source->life, input.kind);
  origin.subscription = input.origin.subscription;
  return origin;
}

}  // namespace

Origin origin_of_daemon(const std::string& name, uint64_t life, EventKind kind) {
  return {.node = {hash("aspen daemon source", {name, Bytes(1, static_cast<char>(kind))})}, .session = life};
}

void Inbox::release(const Mark& outlived) {
  accepted_senders_.release(outlived);
  processed_senders_.release(outlived);
}

void Inbox::restore(const Checkpoint& checkpoint) {
  ASPEN_ASSERT(accepted() == 0);
  durable_ = processed_ = checkpoint.position;
  accepted_senders_ = processed_senders_ = SenderTable(checkpoint);
  for (const KeptReply& kept : checkpoint.replies) processed_senders_.keep(kept);
}

Checkpoint Inbox::save() const {
  Checkpoint checkpoint = processed_senders_.save();
  checkpoint.position = processed_;
  return checkpoint;
}

Result<> Inbox::replay(const Batch& batch) {
  if (batch.first != accepted() + 1 || batch.inputs.empty()) {
    return fail(Code::CORRUPT, "input {} is missing from its log", accepted() + 1);
  }
  for (const Input& input : batch.inputs) accept(input, batch.epoch, nullptr);
  commit(batch);
  return {};
}

void Inbox::offer(const NodeId& sender, Event event, Respond respond, const std::optional<Answer>& refusal,
                  Share share) {
  const Origin origin{.node = sender, .session = event.session, .since = event.since};
  if (event.since > durable_ || accepted_senders_.expired(origin)) {
    Expired expired{durable_};
    // Otherwise withdraw() could take the eviction back.
    if (processed_senders_.expired(origin) && accepted_senders_.expired(origin))
      expired.forgotten.emplace(accepted_senders_.forgotten());
    return respond(expired);
  }
  const Mark* latest = accepted_senders_.find(origin);
  const uint64_t last = latest != nullptr ? latest->sequence : 0;
  if (event.sequence <= last && !ASPEN_MUTANT("daemon-applies-duplicates")) {
    return answer_duplicate({origin, event.sequence}, event.wants_reply, std::move(respond));
  }
  Input input{.origin = origin,
              .sequence = event.sequence,
              .floor = event.floor,
              .wants_reply = event.wants_reply,
              .data = std::move(event.data),
              .source = std::move(event.source)};
  if (event.headers) input.headers = std::move(*event.headers);
  const Mark* output = latest_of_source(input);
  if (repeats_source(input))
    return respond(output->position <= durable_ ? Answer(Reply{}) : Retry{"the output is being logged"});
  if (refusal) return respond(*refusal);
  if (full_for(share)) return respond(Retry{fmt::format("it has {} unprocessed events", backlog())});
  if (event.previous > last) return respond(Retry{"an earlier event has to be sent again"});
  if (input.source && input.source->previous > (output != nullptr ? output->sequence : 0))
    return respond(Reply{.error = Error(Code::UNAVAILABLE, "an earlier output has to be sent again")});
  accept(unsealed_.emplace_back(std::move(input)), epoch_, std::move(respond), share);
}

bool Inbox::full_for(Share share) const {
  return full() && (shares_.held(share) > 0 || shares_.total() == 0 ||
                    backlog() >= capacity_ + kBacklogExtraEvents || backlog_bytes_ >= 2 * kBacklogBytesMax);
}

void Inbox::offer_own(Input input) {
  if (input.retries != 0 || !repeats_source(input))
    accept(unsealed_.emplace_back(std::move(input)), epoch_, nullptr);
}

const Mark* Inbox::latest_of_source(const Input& input) const {
  const std::optional<Origin> origin = source_origin(input);
  return origin ? accepted_senders_.find_source(*origin) : nullptr;
}

bool Inbox::repeats_source(const Input& input) const {
  const Mark* latest = latest_of_source(input);
  return latest != nullptr && input.source->sequence <= latest->sequence &&
         !ASPEN_MUTANT("daemon-applies-replayed-outputs");
}

void Inbox::answer_duplicate(const InputId& id, bool wants_reply, Respond respond) {
  const auto found = positions_.find(id);
  if (found != positions_.end() && (wants_reply || found->second > durable_)) {
    Respond earlier = std::exchange(at(found->second).respond, std::move(respond));
    if (earlier) earlier(Retry{"the event was sent again", true});
  } else if (!wants_reply) {
    respond(Reply{});
  } else if (const KeptReply* kept = processed_senders_.reply(id)) {
    if (kept->input.position > shown_) return respond(Retry{"the event's outcome is being stored", true});
    respond(kept->reply);
  } else {
    respond(Reply{.error = Error(Code::LIMIT_EXCEEDED, Applied::MAYBE,
                                 fmt::format("the event was applied but its reply was lost; a daemon keeps "
                                             "{} bytes of replies, so make fewer calls at once",
                                             kRepliesBytesMax))});
  }
}

void Inbox::offer_message(Input message, uint64_t restart_epoch) {
  // An output also counts those that the earlier hosts of its daemon have published.
  const Mark* output = latest_of_source(message);
  const uint64_t outputs_between =
      message.source && !repeats_source(message)
          ? message.source->sequence - (output != nullptr ? output->sequence : 0) - 1
          : 0;
  if (const Mark* latest = accepted_senders_.find(message.origin)) {
    if (message.sequence <= latest->sequence) return;
    const uint64_t between = message.sequence - latest->sequence - 1;
    message.missed = std::max(latest->epoch < restart_epoch ? between : 0,
                              std::min(message.missed, std::max(between, outputs_between)));
  }
  if (output != nullptr && output->epoch < restart_epoch && !ASPEN_MUTANT("daemon-gap-ends-with-host"))
    message.missed = std::max(message.missed, outputs_between);
  offer_own(std::move(message));
}

void Inbox::accept(const Input& input, uint64_t epoch, Respond respond, std::optional<Share> share) {
  const Mark mark{input.origin, input.sequence, accepted() + 1, input.origin.is_log() ? input.floor : epoch};
  if (input.sequence != 0) accepted_senders_.record(mark);
  std::optional<Mark> source;
  if (const std::optional<Origin> origin = source_origin(input)) {
    source = Mark{*origin, input.source->sequence, mark.position, epoch};
    accepted_senders_.record(*source);
  }
  if (input.origin.subscription == 0) positions_[{input.origin, input.sequence}] = mark.position;
  backlog_.push_back({mark, input.floor, input.wants_reply, input.cost(), std::move(respond), source, share});
  backlog_bytes_ += input.cost();
  if (share) shares_.add(*share);
}

void Inbox::uncount(const Entry& entry) {
  backlog_bytes_ -= entry.cost;
  positions_.erase({entry.mark.origin, entry.mark.sequence});
  if (entry.share) shares_.remove(*entry.share);
}

Batch Inbox::seal() {
  ASPEN_ASSERT(durable_ + unsealed_.size() == accepted());
  Batch batch{.epoch = epoch_, .first = durable_ + 1, .processed = processed_};
  const size_t bytes_max = lab_limit("daemon-batch-bytes", kBatchBytes, 2 * kItemOverheadBytes);
  for (size_t bytes = 0; bytes < bytes_max && !unsealed_.empty(); unsealed_.pop_front()) {
    bytes += batch.inputs.emplace_back(std::move(unsealed_.front())).cost();
  }
  return batch;
}

void Inbox::commit(const Batch& batch) {
  ASPEN_ASSERT(batch.first == durable_ + 1);
  for (size_t i = 0; i < batch.inputs.size(); ++i) {
    Entry& entry = at(++durable_);
    ASPEN_TEST_ASSERT(entry.mark.origin == batch.inputs[i].origin &&
                      entry.mark.sequence == batch.inputs[i].sequence);
    if (entry.respond && !entry.wants_reply) std::exchange(entry.respond, nullptr)(Reply{});
  }
}

void Inbox::withdraw(Batch refused, const Error& why) {
  std::ranges::move(std::exchange(unsealed_, {}), std::back_inserter(refused.inputs));
  if (refused.inputs.empty()) return;
  ASPEN_TEST_ASSERT(durable_ + refused.inputs.size() == accepted());
  std::deque<Respond> waiting;
  for (; accepted() > durable_; backlog_.pop_back()) {
    uncount(backlog_.back());
    if (backlog_.back().respond) waiting.push_front(std::move(backlog_.back().respond));
  }
  accepted_senders_ = processed_senders_.without_replies();
  for (const Entry& entry : backlog_) {
    if (entry.mark.sequence != 0) accepted_senders_.record(entry.mark);
    if (entry.source) accepted_senders_.record(*entry.source);
  }
  for (Input& input : refused.inputs) {
    if (input.sequence == 0 || input.origin.subscription != 0)
      accept(unsealed_.emplace_back(std::move(input)), epoch_, nullptr);
  }
  for (Respond& respond : waiting) respond(Reply{.error = why});
}

void Inbox::finish(Reply reply) {
  ASPEN_ASSERT(processed_ != durable_);
  Entry entry = std::move(backlog_.front());
  backlog_.pop_front();
  ++processed_;
  uncount(entry);
  ASPEN_ASSERT(entry.mark.position == processed_);
  ASPEN_TEST_ASSERT(!backlog_.empty() || (backlog_bytes_ == 0 && positions_.empty() && shares_.total() == 0));
  if (entry.mark.sequence != 0) processed_senders_.record(entry.mark, entry.floor);
  if (entry.source) processed_senders_.record(*entry.source);
  if (entry.wants_reply) processed_senders_.keep({entry.mark, reply});
  if (!entry.respond) return;
  if (processed_ <= shown_) return entry.respond(std::move(reply));
  held_.push_back({processed_, std::move(entry.respond), std::move(reply)});
}

void Inbox::show_through(uint64_t position) {
  shown_ = position;
  for (; !held_.empty() && held_.front().position <= shown_; held_.pop_front())
    held_.front().respond(std::move(held_.front().reply));
}

void Inbox::abandon(const std::string& reason) {
  for (Held& held : std::exchange(held_, {})) held.respond(Retry{reason, true});
  for (Entry& entry : backlog_) {
    if (entry.respond) std::exchange(entry.respond, nullptr)(Retry{reason, true});
  }
}

}  // namespace aspen::daemon
