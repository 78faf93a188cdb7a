#include "core/channel/publisher.h"

#include "core/base/log.h"
#include "core/base/utf8.h"

namespace aspen::channel {

Publisher::Publisher(const module::Context& context, mesh::Mesh& mesh)
    : context_(context),
      mesh_(mesh),
      retry_(context.executor, [this] { schedule(); }),
      expiry_(context.executor, [this] { expire(); }) {}

void Publisher::Request::complete(Result<> result) {
  unlink();
  outcome = std::move(result);
  done.set();
}

Result<size_t> Publisher::check(const std::string& channel, const std::vector<Bytes>& messages) const {
  if (phase_ == Phase::stopped)
    return std::unexpected(Error(Code::SHUTDOWN, Applied::NO, "the node is closing"));
  ASPEN_CHECK(check_channel(channel));
  ASPEN_CHECK(module::authorize(context_.identity.membership, module::Action::publish, channel));
  size_t bytes = 0;
  for (const Bytes& data : messages) {
    if (data.size() > kMessageBytesMax) {
      return fail(Code::LIMIT_EXCEEDED, "message for channel {} is {} bytes; at most {} (4 MiB)",
                  quoted(channel, module::kNameBytesMax), data.size(), kMessageBytesMax);
    }
    bytes += cost_of(channel, data);
  }
  if (bytes <= kPublishBytesMax) return bytes;
  return fail(Code::LIMIT_EXCEEDED,
              "{} messages for channel {} take {} bytes with overhead; at most {} in one call, so split them",
              messages.size(), quoted(channel, module::kNameBytesMax), bytes, kPublishBytesMax);
}

module::Ordered<> Publisher::publish(std::string channel, std::vector<Bytes> messages) {
  Result<size_t> bytes = check(channel, messages);
  if (!bytes) return module::ready<void>(forward_error(std::move(bytes)));
  if (messages.empty()) return module::ready<void>({});
  if (phase_ == Phase::running && waiting_.empty() &&
      router_.try_publish(channel, messages, context_.executor.now())) {
    schedule();
    return module::ready<void>({});
  }
  if (waiting_bytes_ + *bytes > kWaitingBytesMax) {
    return module::ready<void>(
        fail(Code::OVERLOADED, "{} bytes wait to be published; at most {}, so let earlier calls complete",
             waiting_bytes_, kWaitingBytesMax));
  }
  if (phase_ == Phase::idle) {
    phase_ = Phase::announcing;
    context_.background.spawn("announce publisher", [this](rt::Cx& cx) { return announce(cx); });
  }
  auto request = std::make_unique<Request>();
  request->channel = std::move(channel);
  request->messages = std::move(messages);
  request->bytes = *bytes;
  return enqueue(std::move(request));
}

module::Ordered<> Publisher::flush() {
  if (phase_ == Phase::stopped) return module::ready<void>(fail(Code::SHUTDOWN, "the node is closing"));
  if (phase_ == Phase::idle) return module::ready<void>({});
  return enqueue(std::make_unique<Request>());
}

module::Ordered<> Publisher::enqueue(std::unique_ptr<Request> request) {
  waiting_.push_back(*request);
  waiting_bytes_ += request->bytes;
  schedule();
  return [this, request = std::move(request)](rt::Cx& cx) { return wait(cx, *request); };
}

rt::Task<Result<>> Publisher::wait(rt::Cx& cx, Request& request) {
  Result<> woken = co_await request.done.wait(cx);
  if (!request.done.is_set()) {
    request.complete(std::move(woken));
    schedule();
  }
  if (request.outcome || request.is_flush()) co_return request.outcome;
  const Error& why = request.outcome.error();
  const char* awaited = phase_ == Phase::running ? "a slow subscriber" : "the mesh";
  co_return std::unexpected(
      Error(why.code, Applied::NO,
            fmt::format("nothing was published on {} while waiting for {}: {}",
                        quoted(request.channel, module::kNameBytesMax), awaited, why.message)));
}

// One offer covers every channel: a subscriber that sees it sends this node each new subscription.
rt::Task<Result<>> Publisher::announce(rt::Cx& cx) {
  if (phase_ == Phase::stopped) co_return Result<>();
  const mesh::Offer offer{mesh::OfferKind::publication, ""};
  const Result<> offered = mesh_.offer(offer);
  Result<> synced = offered;
  if (offered) synced = co_await mesh_.sync(cx);
  if (phase_ == Phase::stopped) co_return Result<>();
  if (synced) {
    phase_ = Phase::running;
    for (const mesh::Peer* peer : mesh_.catalog()) on_change({*peer, {}, {}});
  } else {
    if (offered) mesh_.withdraw(offer);
    phase_ = Phase::idle;
    fail_waiting(synced.error());
  }
  schedule();
  co_return Result<>();
}

void Publisher::fail_waiting(const Error& why) {
  while (Request* request = waiting_.front()) request->complete(std::unexpected(why));
}

void Publisher::step() {
  if (phase_ == Phase::stopped) return;
  serve_waiting();
  for (const NodeId& node : router_.take_changed()) {
    const Outbox* outbox = router_.find(node);
    if (outbox == nullptr) {
      senders_.erase(node);
    } else if (outbox->bytes() > 0 || senders_.contains(node)) {
      senders_.try_emplace(node, context_, router_, node, [this] { schedule(); }).first->second.pump();
    }
  }
}

void Publisher::serve_waiting() {
  const TimeNs now = context_.executor.now();
  std::set<std::string_view> blocked;
  waiting_bytes_ = 0;
  for (Request* next = waiting_.front(); next != nullptr;) {
    Request& request = *std::exchange(next, waiting_.next(*next));
    if (request.is_flush()) {
      if (blocked.empty() && !request.flush_through) request.flush_through = router_.sequence();
      if (request.flush_through && router_.flushed(*request.flush_through, now)) request.complete({});
    } else if (phase_ == Phase::running && !blocked.contains(request.channel) &&
               router_.try_publish(request.channel, request.messages, now)) {
      request.complete({});
    } else {
      blocked.insert(request.channel);
      waiting_bytes_ += request.bytes;
    }
  }
  if (!waiting_.empty()) retry_.arm(now + kProgressInterval);
}

Tail Publisher::tail(const NodeId& node, uint64_t subscription) {
  const Outbox* outbox = router_.find(node);
  if (outbox == nullptr || !outbox->feeds().contains(subscription)) return {};
  const Feed& feed = outbox->feeds().at(subscription);
  return {feed.queue.empty() ? 0 : feed.queue.back().position};
}

void Publisher::on_change(const mesh::Change& change) {
  if (phase_ != Phase::running) return;
  router_.update(change, context_.executor.now());
  if (!change.peer.live()) expiry_.arm(context_.executor.now());
  schedule();
}

void Publisher::expire() {
  if (router_.expire(context_.executor.now())) expiry_.arm(context_.executor.now() + kFailedWindowTime / 10);
  schedule();
}

void Publisher::on_connected(const NodeId& node) {
  if (const auto sender = senders_.find(node); sender != senders_.end()) sender->second.on_connected();
}

rt::Task<Result<>> Publisher::stop(rt::Cx& cx) {
  module::Ordered<> last = flush();
  Result<> flushed = co_await last(cx);
  for (const auto& [node, outbox] : router_.outboxes()) {
    if (outbox.bytes() == 0 || !outbox.live()) continue;
    log(LogLevel::warn, "closing with {} bytes of messages unacknowledged by {}", outbox.bytes(),
        node.short_string());
  }
  phase_ = Phase::stopped;
  fail_waiting(Error(Code::SHUTDOWN, "the node is closing"));
  senders_.clear();
  retry_.disarm();
  expiry_.disarm();
  co_return flushed;
}

void Publisher::add_status(module::Counters& counters) const {
  counters["published"] = router_.sequence();
  counters["waiting_bytes"] = waiting_bytes_;
  uint64_t& queued = counters["queued_bytes"];
  uint64_t& subscribers = counters["subscribers"];
  uint64_t& frozen = counters["frozen_subscribers"];
  for (const auto& [node, outbox] : router_.outboxes()) {
    queued += outbox.bytes();
    subscribers += outbox.feeds().size();
    for (const auto& [subscription, feed] : outbox.feeds()) {
      if (feed.frozen || outbox.unresponsive(context_.executor.now())) ++frozen;
    }
  }
}

}  // namespace aspen::channel
