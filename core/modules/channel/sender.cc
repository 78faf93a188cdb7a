#include "core/modules/channel/sender.h"

#include "core/base/log.h"
#include "core/module/peer_table.h"
#include "core/net/liveness.h"

namespace aspen::channel {

Sender::Sender(const module::Context& context, Router& router, NodeId node, std::function<void()> on_change)
    : context_(context),
      router_(router),
      node_(node),
      on_change_(std::move(on_change)),
      timer_(context.executor, [this] { pump(); }) {}

void Sender::pump() {
  Outbox* outbox = router_.find(node_);
  if (outbox == nullptr) return;
  const TimeNs now = context_.executor.now();
  if (!outbox->was_attached()) disconnect(Error(Code::CANCELLED, "the subscriptions were replaced"));
  if (stream_ == nullptr && now >= connect_at_) connect(*outbox);
  note_liveness(*outbox);

  if (accepted_ && stream_->buffered() < buffered_) outbox->note_progress(now);
  if (accepted_ && outbox->has_lossy()) send_lossy(*outbox);
  while (stream_ != nullptr && outbox->has_unsent() && stream_->buffered() < kStreamBytes) {
    if (stream_->connection().short_of_buffers()) {
      if (stream_->buffered() == 0) outbox->note_progress(now);  // the delay is not this subscriber's
      break;
    }
    // What is sent cannot go to another member of the group without the risk of a duplicate.
    if (outbox->has_rivals() && !stream_->connection().confirm(true)) break;
    send(outbox->take_frame());
    if (refused_) break;
  }
  if (outbox->bytes() == 0 || (accepted_ && !outbox->has_unsent())) refused_ = false;
  if (stream_ == nullptr) {
    if (outbox->live() && !outbox->feeds().empty()) timer_.arm(connect_at_);
    return;
  }
  buffered_ = stream_->buffered();
  // A stream does not signal partial progress, and an Ack can arrive before its buffer is released.
  const bool draining =
      outbox->has_unsent() && !outbox->unresponsive(now) && outbox->liveness() == net::Liveness::answering;
  const DurationNs idle = outbox->has_lossy() ? kProgressInterval : kRedialDelayMax;
  if (outbox->bytes() > 0) timer_.arm(now + (draining ? 2 * kMillisecond : idle));
}

void Sender::note_liveness(Outbox& outbox) {
  const net::Liveness before = outbox.liveness();
  net::Liveness liveness = context_.peers.liveness(node_);
  // Between two dials nothing has got better.
  if (context_.peers.find(node_) == nullptr) liveness = std::max(liveness, before);
  outbox.set_liveness(liveness);
  if (stream_ != nullptr && liveness != net::Liveness::answering) {
    const net::LivenessDetector* detector = stream_->connection().detector();
    if (detector != nullptr && detector->was_refused()) outbox.note_refusal();
  }
  if (liveness != before) on_change_();
}

void Sender::send_lossy(Outbox& outbox) {
  net::Connection& connection = stream_->connection();
  const size_t free_space =
      connection.short_of_buffers() ? 0 : kStreamBytes - std::min(kStreamBytes, stream_->buffered());
  bool congested = false;  // the subscriber counts the datagrams that are skipped then
  for (auto& frame : outbox.take_lossy(connection.datagram_bytes_max(module::kChannel), free_space,
                                       context_.executor.now())) {
    if (stream_ == nullptr) return;
    if (!frame.datagram) {
      send(std::move(frame.batch));
    } else if (!congested) {
      congested = !connection.send_datagram(module::kChannel, frame.batch);
    }
  }
}

void Sender::on_connected() {
  connect_at_ = 0;
  pump();
}

void Sender::connect(Outbox& outbox) {
  connect_at_ = context_.executor.now() + redial_.next();
  auto note = [this](const Error& why) {
    log(LogLevel::debug, "cannot reach subscriber {}: {}", node_.short_string(), why.to_string());
  };
  net::Connection* connection = context_.peers.find(node_);
  if (connection == nullptr) {
    if (!outbox.live()) return;
    if (const Result<> dialed = context_.peers.dial(node_); !dialed) note(dialed.error());
    return;
  }
  const Result<net::Stream*> opened = connection->open_stream(module::kChannel);
  if (!opened) return note(opened.error());
  stream_ = *opened;
  stream_->make_patient([this] {
    const Outbox* current = router_.find(node_);
    return current != nullptr && current->bytes() > 0;
  });
  stream_->on_frame([this](const Bytes& frame) { receive(frame); });
  stream_->on_close([this](const Error&) {
    detach();
    timer_.arm(connect_at_);
    on_change_();
  });
  outbox.attach(connection->membership(), connection->version(module::kChannel).value_or(0));
  send(codec::encode(Open{context_.identity.session, outbox.session(), router_.self().record.tags}));
}

void Sender::disconnect(const Error& why) {
  if (stream_ == nullptr) return;
  stream_->on_frame(nullptr);
  stream_->on_close(nullptr);
  stream_->reset(why.code, why.message);
  detach();
}

void Sender::detach() {
  stream_ = nullptr;
  accepted_ = false;
  if (Outbox* outbox = router_.find(node_)) outbox->detach();
}

void Sender::send(Bytes frame) {
  const Result<> sent = stream_->send(std::move(frame));
  if (sent) return;
  refused_ = true;
  disconnect(sent.error());
}

void Sender::receive(const Bytes& frame) {
  Outbox* outbox = router_.find(node_);
  if (outbox == nullptr || !outbox->was_attached()) return;
  const Result<Ack> ack = codec::decode<Ack>(frame, "channel acknowledgement");
  if (!ack) {
    disconnect(ack.error());
  } else if (ASPEN_BUGGIFY("channel-stream-breaks")) {
    disconnect(Error(Code::CONNECTION_LOST, "injected fault"));
  } else {
    accepted_ = true;
    connect_at_ = std::min(connect_at_, context_.executor.now() + kProgressInterval);
    redial_.reset();
    outbox->acknowledge(*ack, context_.executor.now());
    on_change_();
  }
  pump();
}

}  // namespace aspen::channel
