#include "core/modules/daemon/links.h"

#include <deque>

#include "core/module/peer_table.h"
#include "core/modules/daemon/tasks.h"

namespace aspen::daemon {

bool is_lost_connection(const Retry& retry) {
  return retry.maybe_applied && retry.reason.starts_with("the connection to node ");
}

// The sending side of a stream. It queues what the stream has no space for, and may outlive the stream.
class Links::Pipe {
 public:
  explicit Pipe(net::Stream& stream) : stream_(&stream) {
    stream.on_drain([this] { flush(); });
  }

  void send(Bytes frame) {
    if (stream_ == nullptr) return;
    bytes_ += frame.size();
    queue_.push_back(std::move(frame));
    if (bytes_ > kLinkQueueBytesMax) return reset(Code::OVERLOADED, "the peer reads too slowly");
    if (queue_.size() == 1) flush();
  }
  void reset(Code code, std::string_view reason) {
    if (stream_ != nullptr) stream_->reset(code, reason);
    detach();
  }
  void detach() {
    stream_ = nullptr;
    queue_.clear();
  }

 private:
  void flush() {
    for (; !queue_.empty() && stream_->send(queue_.front()); queue_.pop_front())
      bytes_ -= queue_.front().size();
  }

  net::Stream* stream_;
  std::deque<Bytes> queue_;
  size_t bytes_ = 0;
};

void Links::accept(net::Stream& stream, Handler handler) {
  const auto pipe = std::make_shared<Pipe>(stream);
  stream.on_close([pipe](const Error&) { pipe->detach(); });
  stream.on_frame([pipe, &stream, handler = std::move(handler)](const Bytes& frame) {
    auto request = codec::decode<Request>(frame, "daemon request");
    if (!request) return pipe->reset(Code::PROTOCOL, request.error().message);
    const uint64_t id = request->id;
    handler(stream.connection(), std::move(*request),
            [pipe, id](Answer answer) { pipe->send(codec::encode(Response{id, std::move(answer)})); });
  });
}

rt::Task<Result<>> Links::connect(rt::Cx& cx, NodeId node) {
  if (peers_.find(node) != nullptr) co_return Result<>();
  auto connected = co_await within(cx, kRecheckPeriod, [this, node](rt::Cx& task) -> rt::Task<Result<>> {
    if (mesh_.peer(node) == nullptr) ASPEN_CO_CHECK(co_await mesh_.sync(task));
    ASPEN_CO_CHECK(co_await peers_.connect(task, node));
    co_return Result<>();
  });
  if (connected) co_return connected;
  const bool silent = connected.error().code == Code::DEADLINE_EXCEEDED;
  co_return fail(Code::UNAVAILABLE, "node {} is unreachable{}", node.short_string(),
                 silent ? "" : ": " + connected.error().message);
}

Result<> Links::open(const NodeId& node) {
  net::Connection* connection = peers_.find(node);
  if (connection == nullptr) return fail(Code::UNAVAILABLE, "node {} is unreachable", node.short_string());
  ASPEN_TRY(net::Stream * stream, connection->open_stream(module::kDaemon));
  pipes_[node] = std::make_shared<Pipe>(*stream);
  stream->on_frame([this, node](const Bytes& frame) {
    auto response = codec::decode<Response>(frame, "daemon response");
    if (!response) return pipes_.at(node)->reset(Code::PROTOCOL, response.error().message);
    deliver(node, std::move(*response));
  });
  stream->on_close([this, node](const Error& why) {
    pipes_.erase(node);
    std::vector<uint64_t> lost;
    for (const auto& [id, waiting] : waiting_) {
      if (waiting.node == node) lost.push_back(id);
    }
    const Retry retry{fmt::format("the connection to node {} ended: {}", node.short_string(), why.message),
                      true};
    for (const uint64_t id : lost) deliver(node, {id, retry});
  });
  return {};
}

void Links::deliver(const NodeId& node, Response response) {
  const auto found = waiting_.find(response.id);
  if (found == waiting_.end() || found->second.node != node) return;
  waiting_.extract(found).mapped().respond(std::move(response.answer));
}

Result<uint64_t> Links::send(const NodeId& node, const std::string& name, Command command, Respond respond) {
  if (!pipes_.contains(node)) ASPEN_CHECK(open(node));
  waiting_.emplace(++last_id_, Waiting{node, std::move(respond)});
  pipes_.at(node)->send(codec::encode(Request{last_id_, name, std::move(command)}));
  return last_id_;
}

rt::Task<Result<Answer>> Links::ask(rt::Cx& cx, NodeId node, std::string name, Command command) {
  if (auto connected = co_await connect(cx, node); !connected) co_return Retry{connected.error().message};
  rt::Oneshot<Answer> answered;
  const auto id =
      send(node, name, std::move(command), [&](Answer answer) { answered.set(std::move(answer)); });
  if (!id) co_return Retry{id.error().message};
  Result<Answer> answer = co_await answered.recv(cx);
  forget(*id);
  if (!answer) {
    answer.error().message += fmt::format(", waiting for node {}", node.short_string());
  } else if (const auto* reply = std::get_if<Reply>(&*answer); reply != nullptr && reply->error) {
    co_return std::unexpected(*reply->error);
  }
  co_return answer;
}

void Links::drop(const NodeId& node) {
  if (pipes_.contains(node)) pipes_.at(node)->reset(Code::UNAVAILABLE, "the node has failed or left");
}

}  // namespace aspen::daemon
