#include "core/kv_service/member_streams.h"

#include "core/net/limits.h"

namespace aspen::node {
namespace {

constexpr size_t kUnsentRequestBytesMax = 256U << 20;
constexpr DurationNs kBusyTime = kSecond;

// Rounded up. A cleanup runs after its task's deadline, and then has none.
uint32_t timeout_ms_until(TimeNs deadline, TimeNs now) {
  if (deadline <= now || (deadline - now) / kMillisecond >= UINT32_MAX) return 0;
  return static_cast<uint32_t>((deadline - now) / kMillisecond) + 1;
}

}  // namespace

Traffic traffic_of(const Request& request) {
  switch (request.kind) {
    case RequestKind::write:
    case RequestKind::group_command:
      return request.body.size() > 2 * limits::kSmallMessageBytes ? Traffic::large_writes
                                                                  : Traffic::small_writes;
    case RequestKind::get:
    case RequestKind::range:
    case RequestKind::index_scan:
    case RequestKind::lease_info:
    case RequestKind::lease_list:
    case RequestKind::wait:
      return Traffic::reads;
    default:
      return Traffic::control;
  }
}

net::Stream* MemberStreams::stream(Traffic traffic) const {
  const auto& queue = streams_[std::to_underlying(traffic)].queue;
  return queue ? queue->stream() : nullptr;
}

void MemberStreams::adopt(Traffic traffic, net::Stream& stream) {
  outgoing(traffic) = {std::make_unique<net::FrameQueue>(executor_, stream, kUnsentRequestBytesMax)};
  stream.await_while([this] { return !pending_.empty(); });
  stream.on_drain([this, traffic] { outgoing(traffic).queue->flush(); });
  stream.on_frame([this, traffic, &stream](const Bytes& frame) {
    Result<IdentifiedResponse> answer = decode_response(frame);
    if (!answer) return stream.reset(Code::PROTOCOL, answer.error().message);
    heard_ = executor_.now();
    if (answer->response.body) outgoing(traffic).worked_at = heard_;
    if (const auto request = pending_.find(answer->id); request != pending_.end())
      take(request).reply->set(std::move(answer->response));
  });
  stream.on_close([this, traffic](const Error& why) {
    outgoing(traffic).queue.reset();
    fail_requests(Error(Code::CONNECTION_LOST, why.message), traffic);
  });
}

Result<> MemberStreams::send(Traffic traffic, uint64_t id, const Request& request, TimeNs deadline,
                             Reply& reply) {
  Outgoing& out = outgoing(traffic);
  const uint32_t timeout_ms = timeout_ms_until(deadline, executor_.now());
  const bool takes_timeout = out.queue->stream()->version() >= kDeadlinesVersion;
  ASPEN_CHECK(out.queue->send(encode_request(id, request, takes_timeout ? timeout_ms : 0),
                              {.key = id, .deadline = timeout_ms != 0 ? deadline : kNever}));
  if (silent_since() == kNever) heard_ = executor_.now();
  const bool waits = request.kind == RequestKind::wait;
  ++(waits ? waits_ : out.unanswered);
  pending_.emplace(id, Pending{&reply, traffic, waits});
  return {};
}

MemberStreams::Pending MemberStreams::take(PendingById::iterator request) {
  const Pending taken = request->second;
  pending_.erase(request);
  --(taken.waits ? waits_ : outgoing(taken.traffic).unanswered);
  return taken;
}

bool MemberStreams::give_up(uint64_t id) {
  const Pending request = take(pending_.find(id));
  net::FrameQueue* queue = outgoing(request.traffic).queue.get();
  if (queue == nullptr) return false;
  if (queue->withdraw(id)) return true;
  if (request.traffic == Traffic::reads && queue->stream()->version() >= kDeadlinesVersion)
    std::ignore = queue->send(encode_withdrawal(id));
  return false;
}

void MemberStreams::fail_requests(const Error& error, std::optional<Traffic> traffic) {
  std::map<uint64_t, Reply*> failed;  // so that they are sent again in their order
  for (const auto& [id, request] : pending_) {
    if (!traffic || request.traffic == traffic) failed.emplace(id, request.reply);
  }
  for (const auto& [id, reply] : failed) {
    give_up(id);
    reply->set({std::unexpected(error), std::nullopt});
  }
}

bool MemberStreams::idle() const {
  return std::ranges::none_of(streams_, [](const Outgoing& out) { return out.queue != nullptr; });
}

void MemberStreams::measure() {
  for (const Traffic traffic : {Traffic::large_writes, Traffic::reads}) {
    Outgoing& out = outgoing(traffic);
    if (!out.queue) continue;
    const uint64_t before = std::exchange(out.progress, out.queue->stream()->progress());
    if (out.progress - before > limits::kSmallMessageBytes) out.worked_at = executor_.now();
  }
}

std::string MemberStreams::describe_load(Traffic traffic, TimeNs since) const {
  const Outgoing& out = streams_[std::to_underlying(traffic)];
  if (out.unanswered > 1) since = 0;
  if (traffic == Traffic::control || !out.queue ||
      out.worked_at <= std::max(since, executor_.now() - kBusyTime))
    return {};
  return fmt::format("this node's stream of {} is full{}; do less at once, or allow more time",
                     traffic == Traffic::reads ? "reads" : "writes",
                     out.unanswered > 1 ? fmt::format(", with {} requests", out.unanswered) : "");
}

}  // namespace aspen::node
