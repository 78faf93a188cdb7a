#include "core/modules/channel/keeper.h"

#include "core/crypto/tag_rules.h"
#include "core/rt/timeout.h"

namespace aspen::channel {

Result<> Keeper::start() {
  ASPEN_TRY(subscription_, subscriber_.open(">", {.keeper = true}));
  context_.background.spawn("retain messages", [this](rt::Cx& cx) { return collect(cx); });
  return {};
}

rt::Task<Result<>> Keeper::collect(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_TRY(std::vector<Message> batch, co_await subscriber_.next(cx, subscription_, kReadCountMax));
    if (batch.empty()) co_return Result<>();
    storing_ = true;
    ASPEN_CO_CHECK(co_await policies_.wait_until_current(cx));
    for (Message& message : batch) {
      // Checked again, because the message may have arrived before the policies.
      const mesh::Peer* publisher = mesh_.peer(message.publisher);
      if (publisher != nullptr && authorize(policies_.table().find(message.channel), publisher->membership,
                                            publisher->record.tags, module::Action::publish, message.channel))
        retained_.add(std::move(message), publisher->membership.share);
    }
    storing_ = false;
  }
}

Result<> Keeper::accept(net::Stream& stream, HistoryRequest request) {
  if (subscription_ == 0) return fail(Code::UNSUPPORTED, "only members retain messages");
  ASPEN_CHECK(check_pattern(request.pattern));
  const net::Connection& connection = stream.connection();
  ASPEN_CHECK(module::authorize(connection.membership(), module::Action::subscribe, request.pattern));
  ASPEN_CHECK(crypto::check_claim(connection.membership().tags, request.tags));
  std::erase_if(calls_, [](const auto& one) { return one.second.expired(); });
  if (calls_.size() >= kHistoryCallsMax || calls_.count(connection.peer()) >= kHistoryCallsPerNodeMax)
    return fail(Code::OVERLOADED, "too many requests for retained messages");
  const Share share = connection.membership().share;
  ShareUse use{.used = calls_.size(), .capacity = kHistoryCallsMax};
  for (const auto& [node, other] : calls_) use.held += other.lock()->share == share ? 1 : 0;
  ASPEN_CHECK(check_share(share, use, "requests for retained messages"));
  auto call = std::make_shared<Call>(&stream, std::move(request), share);
  calls_.emplace(connection.peer(), call);
  stream.on_close([call](const Error&) { call->stream = nullptr; });
  context_.background.spawn("serve retained", [this, call](rt::Cx& cx) { return answer(cx, call); });
  return {};
}

rt::Task<Result<>> Keeper::answer(rt::Cx& cx, std::shared_ptr<Call> call) {
  const auto catch_up = [this](rt::Cx& task) { return subscriber_.barrier(task, subscription_); };
  if (const Result<> caught_up = co_await rt::timeout(cx, kFreezeTime, catch_up); !caught_up)
    log(LogLevel::debug, "retained messages may be incomplete: {}", caught_up.error().to_string());
  ASPEN_CO_CHECK(co_await policies_.wait_until_current(cx));
  while (storing_ || (call->stream != nullptr && call->stream->connection().short_of_buffers()))
    ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
  if (call->stream == nullptr) co_return Result<>();
  const mesh::Peer* peer = mesh_.peer(call->stream->connection().peer());
  const mesh::Capabilities none;
  const Profile profile{call->request.tags, peer != nullptr ? &peer->record.capabilities : &none};
  auto allowed = [&](const std::string& channel) {
    return authorize(policies_.table().find(channel), call->stream->connection().membership(), profile,
                     module::Action::subscribe, channel)
        .has_value();
  };
  const Result<> sent =
      call->stream->send(codec::encode(History{retained_.find(call->request.pattern, allowed)}));
  if (sent) {
    call->stream->finish();
  } else {
    call->stream->reset(sent.error().code, sent.error().message);
  }
  co_return Result<>();
}

}  // namespace aspen::channel
