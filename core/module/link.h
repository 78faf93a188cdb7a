// Numbered calls on one stream per direction and peer, answered in any order.
//
// Each subprotocol encodes its own frames, with the call's number in them. The caller keeps a Calls. The
// server wraps each incoming stream in a Link, and adds a RunningCalls if its handlers are tasks. For rare
// requests see exchange.h; for requests of many frames, pipe.h.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/net/frame_queue.h"
#include "core/net/limits.h"
#include "core/rt/notify.h"

namespace aspen::module {

// One end of a stream. It may outlive the stream.
class Link : public std::enable_shared_from_this<Link> {
 public:
  // An error resets the stream with PROTOCOL.
  using Receive = std::function<Result<>(Link&, BytesView frame)>;
  using Closed = std::function<void(const Error& why)>;

  // The stream keeps the link alive until `closed` has run.
  static Link& of(rt::Executor& executor, net::Stream& stream, size_t queue_bytes_max, Receive receive,
                  Closed closed = nullptr);
  Link(rt::Executor& executor, net::Stream& stream, size_t queue_bytes_max)
      : queue_(executor, stream, queue_bytes_max), version_(stream.version()) {}

  // These are as net::FrameQueue's.
  Result<> send(Bytes frame, const rt::QueueTerms& terms = {}) {
    return queue_.send(std::move(frame), terms);
  }
  bool withdraw(uint64_t key) { return queue_.withdraw(key); }
  size_t queued_bytes() const { return queue_.bytes(); }
  // Waits until fewer bytes are queued.
  rt::Task<Result<>> drain_below(rt::Cx& cx, size_t bytes);
  // As net::Stream's; 0 once it has closed.
  uint64_t progress() const { return queue_.stream() != nullptr ? queue_.stream()->progress() : 0; }
  void reset(Code code, std::string_view reason = {});
  uint32_t version() const { return version_; }

  TimeNs answered_at = 0;  // when the latest answer to one of its Calls arrived

 private:
  net::FrameQueue queue_;
  uint32_t version_;
  Receive receive_;
  rt::Notify drained_;
};

// A node's unanswered calls of one subprotocol. Requires: it outlives its streams.
template <typename Answer>
class Calls {
 public:
  using Done = std::move_only_function<void(Answer)>;
  struct Protocol {
    SubprotocolId id;
    size_t queue_bytes_max;
    Result<std::pair<uint64_t, Answer>> (*decode)(BytesView frame);  // with the call's number
    Answer (*lost)(const NodeId& node, const Error& why);            // for calls whose stream has closed
  };

  Calls(rt::Executor& executor, PeerTable& peers, Protocol protocol)
      : executor_(executor), peers_(peers), protocol_(protocol) {}

  Link* find(const NodeId& node) const {
    const auto found = links_.find(node);
    return found != links_.end() ? found->second : nullptr;
  }

  // Does not dial. The link is valid until the next suspension, and while a call waits on it.
  // Errors: UNAVAILABLE, and those of Connection::open_stream.
  Result<Link*> open(const NodeId& node) {
    if (Link* link = find(node)) return link;
    net::Connection* connection = peers_.find(node);
    if (connection == nullptr) return fail(Code::UNAVAILABLE, "node {} is unreachable", node.short_string());
    ASPEN_TRY(net::Stream * stream, peers_.open_stream(*connection, protocol_.id));
    return links_[node] =
               &Link::of(executor_, *stream, protocol_.queue_bytes_max,
                         std::bind_front(&Calls::receive, this), std::bind_front(&Calls::closed, this, node));
  }

  // Sends `encode(number)` and returns the number. `done` runs once, never inside this call.
  // Errors: those of Link::send; nothing was sent, and `done` does not run.
  Result<uint64_t> send(Link& link, const auto& encode, Done done, rt::QueueTerms terms = {}) {
    terms.key = ++last_number_;
    ASPEN_CHECK(link.send(encode(terms.key), terms));
    waiting_.emplace(last_number_, Waiting{&link, std::move(done)});
    return last_number_;
  }

  // Drops the call's `done`. False if it has run already.
  bool forget(uint64_t number) { return waiting_.erase(number) > 0; }
  // Takes back and forgets a call that has not left this node. False for any other.
  bool withdraw(uint64_t number) {
    const auto found = waiting_.find(number);
    return found != waiting_.end() && found->second.link->withdraw(number) && forget(number);
  }

 private:
  struct Waiting {
    Link* link;
    Done done;
  };

  void finish(const Link* link, uint64_t number, Answer&& answer) {
    const auto found = waiting_.find(number);
    if (found != waiting_.end() && found->second.link == link)
      waiting_.extract(found).mapped().done(std::move(answer));
  }
  Result<> receive(Link& link, BytesView frame) {
    ASPEN_TRY(auto decoded, protocol_.decode(frame));
    link.answered_at = executor_.now();
    finish(&link, decoded.first, std::move(decoded.second));
    return {};
  }
  void closed(const NodeId& node, const Error& why) {
    const Link* link = links_.extract(node).mapped();
    std::vector<uint64_t> lost;  // a `done` may send or forget other calls
    for (const auto& [number, waiting] : waiting_) {
      if (waiting.link == link) lost.push_back(number);
    }
    for (const uint64_t number : lost) finish(link, number, protocol_.lost(node, why));
  }

  rt::Executor& executor_;
  PeerTable& peers_;
  const Protocol protocol_;
  std::map<NodeId, Link*> links_;
  std::map<uint64_t, Waiting> waiting_;
  uint64_t last_number_ = 0;
};

// The tasks that serve one incoming link's calls. Requires: a shared_ptr owns it.
template <typename Reply>
class RunningCalls : public std::enable_shared_from_this<RunningCalls<Reply>> {
 public:
  struct Limits {
    size_t calls;
    size_t bytes;         // of their requests
    const char* refusal;  // the message of OVERLOADED
  };

  RunningCalls(rt::Region& region, const net::Connection& from, Limits limits)
      : region_(region),
        caller_{from.peer(), from.membership()},
        limits_(limits),
        hold_(from.requests.another()) {}

  // Spawns `handler(cx, caller)` and passes its Result<Reply> to `done`; over a limit, OVERLOADED at once.
  // Errors: PROTOCOL.
  Result<> start(const char* name, uint64_t number, size_t size, auto handler, auto done) {
    if (tasks_.contains(number)) return fail(Code::PROTOCOL, "a call's number is in use");
    if (tasks_.size() >= limits_.calls || bytes_ + size > limits_.bytes) {
      done(fail(Code::OVERLOADED, "{}", limits_.refusal));
      return {};
    }
    if (!hold_.has_space()) {
      done(std::unexpected(hold_.refusal("request bytes")));
      return {};
    }
    hold_.set(hold_.bytes() + size + kTaskBytes);
    bytes_ += size;
    rt::Join<Reply> task = region_.spawn(
        name, [this, handler = std::move(handler)](rt::Cx& cx) { return handler(cx, caller_); });
    task.then(
        [self = this->shared_from_this(), number, size, done = std::move(done)](rt::Outcome<Reply> end) {
          self->bytes_ -= size;
          self->hold_.set(self->hold_.bytes() - size - kTaskBytes);
          self->tasks_.erase(number);
          done(std::move(end).result());
        });
    tasks_.emplace(number, std::move(task));
    return {};
  }

  void cancel(uint64_t number) {
    if (tasks_.contains(number)) tasks_.at(number).cancel({rt::CancelKind::user, "the caller gave up"});
  }
  void cancel_all() {
    for (auto& [number, task] : tasks_) task.cancel({rt::CancelKind::user, "the caller has gone"});
  }

 private:
  static constexpr size_t kTaskBytes = 4 * limits::kRequestOverheadBytes;

  rt::Region& region_;
  const Caller caller_;
  const Limits limits_;
  ShareHold hold_;
  std::map<uint64_t, rt::Join<Reply>> tasks_;
  size_t bytes_ = 0;
};

}  // namespace aspen::module
