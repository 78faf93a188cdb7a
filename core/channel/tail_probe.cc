#include "core/channel/tail_probe.h"

#include "core/module/peer_table.h"

namespace aspen::channel {

TailProbe::~TailProbe() {
  if (stream_ == nullptr) return;
  stream_->on_frame(nullptr);
  stream_->on_close(nullptr);
  stream_->reset(Code::CANCELLED);
}

std::optional<uint64_t> TailProbe::poll(TimeNs now) {
  if (!position_ && stream_ == nullptr && now >= ask_at_)
    ask_at_ = now + (ask() ? kProgressInterval : kRedialDelayMax);
  return position_;
}

Result<> TailProbe::ask() {
  net::Connection* connection = peers_.find(publisher_);
  if (connection == nullptr) return peers_.dial(publisher_);
  ASPEN_TRY(stream_, connection->open_stream(module::kChannel));
  stream_->on_frame([this](const Bytes& frame) {
    if (const auto tail = codec::decode<Tail>(frame, "channel tail")) position_ = tail->position;
  });
  stream_->on_close([this](const Error&) { stream_ = nullptr; });
  return stream_->send(codec::encode(TailRequest{subscription_}));
}

}  // namespace aspen::channel
