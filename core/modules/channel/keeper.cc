#include "core/modules/channel/keeper.h"

#include "core/base/limit_settings.h"
#include "core/base/loss.h"
#include "core/crypto/tag_rules.h"
#include "core/modules/channel/query.h"
#include "core/rt/timeout.h"

namespace aspen::channel {
namespace {

History newest_that_fit(const Retained::Found& found, std::string_view pattern) {
  History history;
  size_t bytes = 0;
  for (auto kept = found.messages.rbegin(); kept != found.messages.rend(); ++kept) {
    bytes += retained_cost((*kept)->message);
    if (bytes > kHistoryBytesMax) break;
    history.messages.push_back((*kept)->message);
  }
  std::ranges::reverse(history.messages);
  if (history.messages.size() < found.messages.size()) {
    report_loss("a subscriber to {:?} gets only {} of {} retained messages; upgrade its library", pattern,
                history.messages.size(), found.messages.size());
  }
  return history;
}

}  // namespace

Keeper::Keeper(const module::Context& context, mesh::Mesh& mesh, PolicyStore& policies,
               Subscriber& subscriber)
    : context_(context),
      mesh_(mesh),
      policies_(policies),
      subscriber_(subscriber),
      retained_(policies.table(), limit_setting(LimitSetting::retained_mib, kRetainedMibDefault) << 20) {}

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
        retained_.add(std::move(message), publisher->membership.share, context_.executor.env().wall_now());
    }
    storing_ = false;
  }
}

Result<> Keeper::accept(net::Stream& stream, PagesRequest request, bool paged) {
  if (subscription_ == 0) return fail(Code::UNSUPPORTED, "only members retain messages");
  ASPEN_CHECK(check_pattern(request.pattern));
  const net::Connection& connection = stream.connection();
  ASPEN_CHECK(module::authorize(connection.membership(), module::Action::subscribe, request.pattern));
  ASPEN_CHECK(crypto::check_claim(connection.membership().tags, request.tags));
  if (request.copy && !connection.membership().is_member())
    return fail(Code::PERMISSION_DENIED, "only a member may copy the retained messages");
  std::erase_if(calls_, [](const auto& one) { return one.second.expired(); });
  if (calls_.size() >= kHistoryCallsMax || calls_.count(connection.peer()) >= kHistoryCallsPerNodeMax)
    return fail(Code::OVERLOADED, "too many requests for retained messages");
  const Share share = connection.membership().share;
  ShareUse use{.used = calls_.size(), .capacity = kHistoryCallsMax};
  for (const auto& [node, other] : calls_) use.held += other.lock()->share == share ? 1 : 0;
  ASPEN_CHECK(check_share(share, use, "requests for retained messages"));
  auto call = std::make_shared<Call>(&stream, std::move(request), share, paged);
  calls_.emplace(connection.peer(), call);
  stream.on_close([call](const Error&) { call->stream = nullptr; });
  context_.background.spawn("serve retained", [this, call](rt::Cx& cx) { return answer(cx, call); });
  return {};
}

rt::Task<Result<>> Keeper::catch_up(rt::Cx& cx) {
  const auto read_all = [this](rt::Cx& task) { return subscriber_.barrier(task, subscription_); };
  if (const Result<> caught_up = co_await rt::timeout(cx, kFreezeTime, read_all); !caught_up)
    log(LogLevel::debug, "retained messages may be incomplete: {}", caught_up.error().to_string());
  ASPEN_CO_CHECK(co_await policies_.wait_until_current(cx));
  while (storing_) ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
  co_return Result<>();
}

Retained::Found Keeper::find(const Call& call) const {
  const net::Connection& connection = call.stream->connection();
  const mesh::Peer* peer = mesh_.peer(connection.peer());
  const mesh::Capabilities none;
  const Profile profile{call.request.tags, peer != nullptr ? &peer->record.capabilities : &none};
  return retained_.find(call.request.pattern, [&](const std::string& channel) {
    return call.request.copy || authorize(policies_.table().find(channel), connection.membership(), profile,
                                          module::Action::subscribe, channel)
                                    .has_value();
  });
}

rt::Task<Result<>> Keeper::send_pages(rt::Cx& cx, const Call& call, Retained::Found found) {
  const size_t items_max = lab_limit("channel-page-items", kFrameItemsMax, 1);
  auto next = found.messages.begin();
  for (TimeNs sent_at = cx.now(); call.stream != nullptr;) {
    if (call.stream->buffered() >= kStreamBytes || call.stream->connection().short_of_buffers()) {
      ASPEN_CO_CHECK(co_await cx.sleep(poll_delay(cx.now() - sent_at)));
      continue;
    }
    Page page;
    for (size_t bytes = 0;
         next != found.messages.end() && bytes < kFrameBytes && page.messages.size() < items_max; ++next) {
      const Retained::Kept kept = std::move(*next);
      bytes += retained_cost(kept->message);
      page.messages.push_back({kept->message, call.request.copy ? kept->share : 0, kept->stored_at});
    }
    const auto is_output = [](const KeptMessage& kept) { return kept.message.stamp.has_value(); };
    if (call.stream->connection().version(module::kChannel) >= kDebtsVersion &&
        (call.request.copy || std::ranges::any_of(page.messages, is_output))) {
      if (call.request.copy) page.policies = found.policies;
      page.stamps.emplace();
      for (const KeptMessage& kept : page.messages)
        page.stamps->push_back(kept.message.stamp.value_or(Stamp()));
    }
    for (; !found.cuts.empty() && page.cuts.size() < items_max; found.cuts.pop_back())
      page.cuts.push_back(std::move(found.cuts.back()));
    for (; !found.replaced.empty() && page.replaced.size() < items_max; found.replaced.pop_back())
      page.replaced.push_back(std::move(found.replaced.back()));
    page.last = next == found.messages.end() && found.cuts.empty() && found.replaced.empty();
    ASPEN_CO_CHECK(call.stream->send(codec::encode(page)));
    if (page.last) break;
    sent_at = cx.now();
  }
  co_return Result<>();
}

rt::Task<Result<>> Keeper::answer(rt::Cx& cx, std::shared_ptr<Call> call) {
  // Members that start together copy from each other, so a copy must not wait.
  while (copying && !call->request.copy && call->stream != nullptr)
    ASPEN_CO_CHECK(co_await cx.sleep(kProgressInterval));
  ASPEN_CO_CHECK(co_await catch_up(cx));
  for (const TimeNs began = cx.now(); !call->request.copy && cx.now() - began < kCopyWaitTime && is_behind();)
    ASPEN_CO_CHECK(co_await cx.sleep(poll_delay(cx.now() - began)));
  while (call->stream != nullptr && call->stream->connection().short_of_buffers())
    ASPEN_CO_CHECK(co_await cx.sleep(kMillisecond));
  if (call->stream == nullptr) co_return Result<>();
  Retained::Found found = find(*call);
  if (call->request.copy) found.replaced = retained_.replaced();
  Result<> sent;
  if (call->paged) {
    const auto send = [&](rt::Cx& task) { return send_pages(task, *call, std::move(found)); };
    sent = co_await rt::timeout(cx, kHistoryTime, send);
  } else {
    sent = call->stream->send(codec::encode(newest_that_fit(found, call->request.pattern)));
  }
  if (call->stream == nullptr) co_return Result<>();
  if (sent) {
    call->stream->finish();
  } else {
    call->stream->reset(sent.error().code, sent.error().message);
  }
  co_return Result<>();
}

}  // namespace aspen::channel
