#include "core/kv_service/request_streams.h"

#include "core/base/buggify.h"
#include "core/crypto/store_name.h"
#include "core/kv/limits.h"
#include "core/net/frame_queue.h"
#include "core/net/limits.h"

namespace aspen::node {
namespace {

constexpr size_t kWritingBytesMax = 8U << 20;       // proposed and unanswered, of all streams
constexpr size_t kWaitingWriteBytesMax = 4U << 20;  // of one stream; then it is not read
constexpr size_t kUnsentReplyBytesMax = 64U << 20;  // of one stream; its reads pause much earlier
constexpr size_t kExemptRequestsMax = 4;
constexpr size_t kExemptRequestBytesMax = 32U << 10;
constexpr DurationNs kLeaderRecheckPeriod = 100 * kMillisecond;

struct IncomingStream {
  uint64_t number;
  Caller caller;
  net::FrameQueue replies;
  ShareHold writes;
  std::shared_ptr<ReadQueue> reads = {};
  size_t unanswered = 0;
  size_t waiting_write_bytes = 0;

  void reply(uint64_t id, TimeNs deadline, const Response& response) {
    net::Stream* stream = replies.stream();
    if (stream == nullptr) return;
    if (ASPEN_MUTANT("node-full-stream-is-reset")) {
      if (!stream->send(encode_response(id, response))) stream->reset(Code::OVERLOADED);
      return;
    }
    const Result<> sent = replies.send(encode_response(id, response), {.key = id, .deadline = deadline});
    if (sent) return;
    const Error why(sent.error().code, Applied::MAYBE, sent.error().message);
    std::ignore = replies.send(encode_response(id, {std::unexpected(why), std::nullopt}));
  }

  void pace_writes() {
    replies.hold_input(waiting_write_bytes >= (writes.has_space(2) ? kWaitingWriteBytesMax : 1));
  }
};

// A request from its admission to its reply.
struct Admitted {
  std::shared_ptr<IncomingStream> from;
  uint64_t id;
  TimeNs deadline;
  ShareHold hold;
  size_t write_bytes;  // 0 for other requests
};

}  // namespace

class RequestStreams::Shared : public std::enable_shared_from_this<Shared> {
 public:
  Shared(rt::Executor& executor, Handler handler, std::function<bool()> leads)
      : executor_(executor), handler_(std::move(handler)), leads_(std::move(leads)) {}

  void accept(net::Stream& stream, std::string_view store) {
    const net::Connection& connection = stream.connection();
    size_t& streams = streams_[connection.peer()];
    // Each may hold replies that the caller does not take.
    if (streams >= limits::kRequestStreamsPerPeerMax && !ASPEN_MUTANT("node-service-streams-unbounded")) {
      return stream.reset(Code::OVERLOADED, fmt::format("{} streams of this node carry requests; at most {}",
                                                        streams, limits::kRequestStreamsPerPeerMax));
    }
    ++streams;
    const auto from = std::make_shared<IncomingStream>(
        ++last_number_, Caller::peer(connection.peer(), crypto::inside_store(connection.membership(), store)),
        net::FrameQueue(executor_, stream, kUnsentReplyBytesMax),
        writes_.open(connection.membership().share));
    from->reads = std::make_shared<ReadQueue>(turns_, [&replies = from->replies, &stream] {
      return stream.connection().short_of_buffers() ? ReadQueue::kBytesMax : replies.bytes();
    });
    stream.await_while(
        [weak = std::weak_ptr(from)] { return !weak.expired() && weak.lock()->unanswered > 0; });
    stream.on_drain([from] {
      from->replies.flush();
      from->reads->resume();
    });
    stream.on_close([self = shared_from_this(), from](const Error&) {
      from->replies.close();
      from->reads->close();
      if (--self->streams_[from->caller.node] == 0) self->streams_.erase(from->caller.node);
    });
    stream.on_frame([self = shared_from_this(), from](const Bytes& frame) { self->receive(from, frame); });
  }

  void close() {
    handler_ = nullptr;
    waiting_ = {};
    recheck_.disarm();
  }

 private:
  void receive(const std::shared_ptr<IncomingStream>& from, BytesView frame) {
    net::Stream& stream = *from->replies.stream();
    if (!handler_) return stream.reset(Code::SHUTDOWN);
    Result<IdentifiedRequest> asked = decode_request(frame, stream.version());
    if (!asked) return stream.reset(Code::PROTOCOL, asked.error().message);
    if (asked->withdraws) {
      from->replies.withdraw(asked->id);
      return from->reads->withdraw(asked->id);
    }
    Request& request = asked->request;
    if (request.kind == RequestKind::members) request.version = stream.version();
    // Such a client can decode only cut entries.
    if (request.kind == RequestKind::index_scan && stream.version() < kv::kClusterVersionWholeIndexes)
      request.body.push_back('\1');  // IndexScanRequest::cut

    const bool writes = request.kind == RequestKind::write;
    const ShareHold& ticket = writes ? from->writes : stream.connection().requests;
    const size_t bytes =
        frame.size() + (writes ? limits::kWriteOverheadBytes : limits::kRequestOverheadBytes);
    if ((from->unanswered >= kExemptRequestsMax || bytes > kExemptRequestBytesMax) && !ticket.has_space()) {
      const Error why = ticket.refusal(writes ? "bytes of writes" : "request bytes");
      return from->reply(asked->id, kNever, {std::unexpected(why), std::nullopt});
    }
    ++from->unanswered;
    const TimeNs now = executor_.now();
    const TimeNs deadline = asked->timeout_ms == 0 ? kNever : now + (asked->timeout_ms * kMillisecond);
    Admitted admitted{from, asked->id, deadline, ticket.another(bytes), writes ? bytes : 0};
    if (!writes || (waiting_.empty() && may_write())) return start(std::move(admitted), std::move(request));

    const uint64_t flow = (from->number * rt::kSizeClasses) + rt::size_class(bytes);
    waiting_.push({std::move(admitted), std::move(request)}, bytes, {.flow = flow, .deadline = deadline},
                  now);
    from->waiting_write_bytes += bytes;
    from->pace_writes();
    if (!recheck_.armed()) recheck_.arm(now + kLeaderRecheckPeriod);
  }

  bool may_write() const {
    return writing_bytes_ < (ASPEN_BUGGIFY("node-write-window-shrinks") ? 1 : kWritingBytesMax) || !leads_();
  }

  void start(Admitted&& admitted, Request&& request) {
    const IncomingStream& from = *admitted.from;
    const RequestSource source{from.reads.get(), admitted.id, admitted.deadline};
    writing_bytes_ += admitted.write_bytes;
    auto writer = admitted.write_bytes > 0 ? shared_from_this() : nullptr;
    auto respond = [writer = std::move(writer),
                    admitted = std::move(admitted)](const Response& response) mutable {
      if (writer) writer->written(admitted.write_bytes);
      finish(admitted, response);
    };
    handler_(from.caller, std::move(request), std::move(respond), source);
  }

  static void finish(Admitted& admitted, const Response& response) {
    admitted.hold.set(0);
    --admitted.from->unanswered;
    admitted.from->reply(admitted.id, admitted.deadline, response);
  }

  void written(size_t bytes) {
    writing_bytes_ -= bytes;
    if (!waiting_.empty()) executor_.schedule(resume_);
  }

  void start_waiting() {
    while (!waiting_.empty() && may_write()) {
      auto [admitted, request] = waiting_.pop(executor_.now());
      IncomingStream& from = *admitted.from;
      from.waiting_write_bytes -= admitted.write_bytes;
      from.pace_writes();
      if (admitted.deadline > executor_.now() && from.replies.stream() != nullptr) {
        start(std::move(admitted), std::move(request));
      } else {
        finish(admitted, {fail(Code::OVERLOADED, "the leader's queue of writes is full; write less at once"),
                          std::nullopt});
      }
    }
    if (!waiting_.empty()) recheck_.arm(executor_.now() + kLeaderRecheckPeriod);
  }

  rt::Executor& executor_;
  Handler handler_;  // null once closed
  std::function<bool()> leads_;
  std::map<NodeId, size_t> streams_;
  std::shared_ptr<ReadTurns> turns_ = std::make_shared<ReadTurns>(executor_);
  uint64_t last_number_ = 0;
  ShareBudget writes_{limits::kRequestsBytesMax};
  size_t writing_bytes_ = 0;
  rt::FairQueue<std::pair<Admitted, Request>> waiting_;
  rt::Deferred resume_{[this] { start_waiting(); }};
  rt::Timer recheck_{executor_, [this] { start_waiting(); }};
};

RequestStreams::RequestStreams(rt::Executor& executor, Handler handler, std::function<bool()> leads)
    : shared_(std::make_shared<Shared>(executor, std::move(handler), std::move(leads))) {}

RequestStreams::~RequestStreams() {
  shared_->close();
}

void RequestStreams::accept(net::Stream& stream, std::string_view store) {
  shared_->accept(stream, store);
}

}  // namespace aspen::node
