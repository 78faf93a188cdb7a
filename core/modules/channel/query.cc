#include "core/modules/channel/query.h"

#include "core/module/peer_table.h"

namespace aspen::channel {

Query::~Query() {
  if (stream_ == nullptr) return;
  stream_->on_frame(nullptr);
  stream_->on_close(nullptr);
  stream_->reset(Code::CANCELLED);
}

const std::optional<Bytes>& Query::poll(TimeNs now) {
  if (!answer_ && stream_ == nullptr && now >= ask_at_)
    ask_at_ = now + (ask() ? kProgressInterval : kRedialDelayMax);
  return answer_;
}

Result<> Query::ask() {
  net::Connection* connection = peers_.find(node_);
  if (connection == nullptr) return peers_.dial(node_);
  ASPEN_TRY(stream_, connection->open_stream(module::kChannel));
  stream_->on_frame([this](Bytes frame) {
    if (!answer_ && completes(frame)) answer_ = std::move(frame);
  });
  stream_->on_close([this](const Error&) { stream_ = nullptr; });
  Result<> sent = stream_->send(begin(connection->version(module::kChannel).value_or(1)));
  if (!sent) stream_->reset(sent.error().code);
  return sent;
}

}  // namespace aspen::channel
