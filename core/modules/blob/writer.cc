#include "core/modules/blob/writer.h"

#include <ranges>

#include "core/module/peer_table.h"

namespace aspen::blob {

rt::Task<Result<std::shared_ptr<Writer>>> Writer::open(rt::Cx& cx, Parts& parts, PutOptions options) {
  Upload upload{.replicas = options.replicas == 0 ? kReplicasDefault : options.replicas, .ttl = options.ttl};
  ASPEN_CO_TRY(upload.pin, authorize_pin(parts.context.identity.membership, options.pin, options.ttl));
  if (upload.replicas > 1 && upload.replicas < parts.context.peers.all_members().size())
    ASPEN_CO_CHECK(co_await parts.members.learn_domains(cx));
  std::vector<NodeId> members = parts.members.candidates();
  if (options.replicas > std::min<size_t>(kReplicasMax, members.size())) {
    co_return fail(Code::INVALID_ARGUMENT,
                   "{} replicas were asked for; at most {}, and the cluster has {} members", options.replicas,
                   kReplicasMax, members.size());
  }
  const size_t wanted = std::min<size_t>(upload.replicas, members.size());
  auto writer = std::make_shared<Writer>(parts);
  writer->majority_ = upload.majority = wanted / 2 + 1;
  std::set<NodeId> dialed;
  for (size_t i = 0; i < members.size() && writer->holders_.size() < wanted; ++i) {
    const auto chosen = writer->holders_ | std::views::transform(&Holder::node);
    parts.members.choose(std::span(members).subspan(i), {chosen.begin(), chosen.end()});
    const NodeId node = members[i];
    const size_t enough = parts.members.shunned(node) ? writer->majority_ : wanted;
    if (writer->holders_.size() >= enough) continue;
    if (!parts.members.shunned(node) && dialed.insert(node).second) {
      ASPEN_CO_TRY(const bool reached, co_await parts.members.reach(cx, node, kSilenceTime));
      if (!reached) {  // it is asked last, if it is needed or has connected by then
        parts.members.shun(node);
        members.push_back(node);
        continue;
      }
    }
    Result<OpenPipe> pipe = co_await parts.members.open(cx, node, upload, writer->arrived_);
    ASPEN_CO_CHECK(cx.checkpoint());
    if (!pipe) writer->last_loss_ = pipe.error();
    if (pipe) writer->holders_.push_back({node, *std::move(pipe)});
    if (writer->holders_.size() == wanted) ASPEN_CO_CHECK(co_await writer->await_holders(cx, 0));
  }
  ASPEN_CO_CHECK(co_await writer->await_holders(cx, 0));
  ASPEN_CO_CHECK(writer->check_majority());
  co_return writer;
}

void Writer::abort(Error why) {
  if (failure_) return;
  failure_ = std::move(why);
  queued_.clear();
  holders_.clear();
  arrived_->notify_all();
}

uint64_t Writer::append(std::shared_ptr<const Bytes> data) {
  if (sealed_) return UINT64_MAX;
  if (size_ - sent_ + data->size() > kCallBytesMax + parts_.chunk_bytes) {
    abort({Code::LIMIT_EXCEEDED,
           fmt::format("more than {} bytes wait to be sent; wait for each write", kCallBytesMax)});
  }
  if (failure_ || data->empty()) return size_;
  size_ += data->size();
  queued_.push_back(std::move(data));
  return size_;
}

Bytes Writer::take(size_t size) {
  Bytes chunk;
  chunk.reserve(size);
  while (chunk.size() < size) {
    const BytesView part = BytesView(*queued_.front()).substr(taken_, size - chunk.size());
    chunk += part;
    taken_ += part.size();
    if (taken_ < queued_.front()->size()) continue;
    queued_.pop_front();
    taken_ = 0;
  }
  sent_ += size;
  parts_.totals.written_bytes += size;
  return chunk;
}

void Writer::broadcast(Bytes frame) {
  for (Holder& holder : holders_) ++holder.unanswered;
  for (size_t i = 1; i < holders_.size(); ++i) holders_[i].pipe->send(frame);
  holders_.front().pipe->send(std::move(frame));
}

Result<> Writer::receive(Holder& holder) {
  while (holder.unanswered > 0) {
    ASPEN_TRY(const std::optional<Bytes> frame, holder.pipe->take());
    if (!frame) break;
    if (ending_ && holder.unanswered == 1) {
      if (*frame == codec::encode(Done{})) {
        holder.pipe->send({});
        continue;
      }
      ASPEN_TRY(Found found, decode_reply<Found>(*frame));
      if (found.entry.size != size_ || (entry_ && entry_->digest != found.entry.digest)) {
        failure_.emplace(Code::CORRUPT, "the holders computed different digests; check their memory");
      }
      if (!entry_ || found.entry.holders.size() >= entry_->holders.size()) entry_ = std::move(found.entry);
    } else {
      ASPEN_CHECK(decode_reply<Done>(*frame));
    }
    --holder.unanswered;
  }
  return {};
}

// An older holder may pin the blob until kStragglerTime / 2 after its end, and so undo an unpin that follows
// the put (late_pin.h).
bool Writer::has_stopped(const Holder& holder) const {
  const net::Connection* connection = parts_.context.peers.find_open(holder.node);
  const bool older = connection == nullptr || connection->version(module::kBlob) < kLinksVersion;
  return parts_.context.peers.is_silent(holder.node) && !(ending_ && older);
}

rt::Task<Result<>> Writer::await_holders(rt::Cx& cx, size_t unanswered_max) {
  const auto behind = [unanswered_max](const Holder& holder) { return holder.unanswered > unanswered_max; };
  const TimeNs began = cx.now();
  // At the end a holder that has the blob already verifies all of it.
  for (TimeNs until = cx.after(ending_ ? kAnswerTime * (1 + size_ / kCallBytesMax) : kAnswerTime);;) {
    // On a slow link, the holders that a majority needs are waited for while their chunks advance.
    const auto advances = [&](const Holder& holder) { return behind(holder) && holder.pipe->has_advanced(); };
    if (cx.now() >= until && holders_.size() - std::ranges::count_if(holders_, behind) < majority_ &&
        std::ranges::count_if(holders_, advances) > 0)
      until = cx.after(kAnswerTime);
    for (Holder& holder : holders_) {
      Result<> alive = receive(holder);
      if (alive && behind(holder) && cx.now() >= until)
        alive = fail(Code::CONNECTION_LOST, "node {} did not answer", holder.node.short_string());
      if (alive) continue;
      last_loss_ = alive.error();
      if (last_loss_.code == Code::CONNECTION_LOST) parts_.members.shun(holder.node);
      if (lacks_space(last_loss_)) parts_.members.note_full(holder.node);
      holder.pipe.reset();
    }
    const size_t lost = std::erase_if(holders_, [](const Holder& holder) { return holder.pipe == nullptr; });
    // A member that was left out may have recovered, and the next attempt needs it.
    if (lost > 0 && holders_.size() < majority_ && last_loss_.code != Code::CONNECTION_LOST)
      parts_.members.forgive_answering();
    if (failure_) co_return std::unexpected(*failure_);
    const size_t waiting = std::ranges::count_if(holders_, behind);
    if (waiting == 0) co_return Result<>();
    if (holders_.size() - waiting >= majority_) {
      const auto awaited = [&](const Holder& holder) { return behind(holder) && !has_stopped(holder); };
      const bool hopeless = cx.now() - began >= kSilenceTime && std::ranges::none_of(holders_, awaited);
      until = std::min(until, hopeless ? cx.now() : cx.after(kStragglerTime));
      if (hopeless) continue;
    }
    ASPEN_CO_CHECK(co_await module::wait_until(cx, *arrived_, std::min(until, cx.after(kRetryPause))));
  }
}

Result<> Writer::check_majority() const {
  if (failure_) return std::unexpected(*failure_);
  if (holders_.size() >= majority_) return {};
  return std::unexpected(Error(is_transient(last_loss_) ? Code::UNAVAILABLE : last_loss_.code,
                               ending_ ? Applied::MAYBE : Applied::NO,
                               fmt::format("{} of the {} required copies can be stored: {}", holders_.size(),
                                           majority_, last_loss_.message)));
}

rt::Task<Result<>> Writer::send(rt::Cx& cx, uint64_t size, bool last) {
  ASPEN_CO_TRY(const auto guard, co_await sending_.lock(cx));
  ASPEN_CO_CHECK(check_majority());
  while (!ending_ && (last || size >= sent_ + parts_.chunk_bytes)) {
    const size_t window = parts_.window_chunks(holders_ | std::views::transform(&Holder::node));
    ASPEN_CO_CHECK(co_await await_holders(cx, lab_limit("blob-write-window", window, 1) - 1));
    ASPEN_CO_CHECK(check_majority());
    ending_ = sent_ == size;
    broadcast(take(std::min<uint64_t>(parts_.chunk_bytes, size - sent_)));
  }
  if (last) ASPEN_CO_CHECK(co_await await_holders(cx, 0));
  co_return check_majority();
}

rt::Task<Result<>> Writer::flush(rt::Cx& cx, uint64_t size) {
  if (size == UINT64_MAX)
    co_return fail(Code::INVALID_ARGUMENT, "the blob is finished; create another writer");
  // Unlike a put, a writer cannot begin again elsewhere.
  for (const Holder& holder : holders_) holder.pipe->make_patient();
  const Result<> sent = co_await send(cx, size, false);
  if (!sent) abort(sent.error());
  co_return sent;
}

rt::Task<Result<Entry>> Writer::finish(rt::Cx& cx) {
  Result<> sent = co_await send(cx, size_, true);
  ASPEN_TEST_ASSERT(!sent || (entry_ && sent_ == size_));
  ASPEN_TEST_ASSERT(!sent ||
                    std::cmp_greater_equal(std::ranges::count(holders_, 0U, &Holder::unanswered), majority_));
  abort(sent ? Error(Code::INVALID_ARGUMENT, "the blob is finished; create another writer") : sent.error());
  if (!sent) co_return forward_error(std::move(sent));
  ++parts_.totals.puts;
  co_return *entry_;
}

}  // namespace aspen::blob
