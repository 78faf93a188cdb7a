// Channels and services of another cluster. Nothing is stored: the runner publishes or serves them again.
//
// A message or call names the clusters that it has passed in a header, and enters none of them twice.
#include <list>
#include <set>

#include "layers/mirror/feed.hpp"
#include "layers/mirror/pull.hpp"

namespace mirror {
namespace {

const char* const kViaHeader = "aspen-mirror-via";
constexpr size_t kViaBytesMax = size_t{16} * 65;
constexpr uint32_t kForwardedCallsMax = 256;

class Border {
 public:
  explicit Border(const Catalog& catalog) {
    const string rows = catalog.cluster_key("");
    for (const aspen::Entry& row : catalog.node.kv_scan({.prefix = rows})) {
      if (row.value == "blocked") blocked_.insert(row.key.substr(rows.size()));
    }
  }

  // Records the step in the headers. False if it must not be taken.
  bool cross(aspen::Headers& headers, const string& from, const string& to) const {
    string& via = headers[kViaHeader];
    if (!via.ends_with(from)) via += (via.empty() ? "" : ",") + from;
    const auto passed = [&](const string& id) { return via.find(id) != via.npos; };
    if (passed(to) || via.size() > kViaBytesMax || std::ranges::any_of(blocked_, passed)) return false;
    via += "," + to;
    return true;
  }

 private:
  std::set<string> blocked_;
};

// Returns the reply, unless that is streamed.
aspen::RpcBody forward_call(const aspen::Node& remote, const string& target, aspen::Call& call,
                            aspen::Parts& parts) {
  const std::stop_token stop = call.stop_token();
  aspen::RpcCallOptions options{.headers = call.headers};
  if (call.kind == aspen::RequestKind::kUnary) {
    options.timeout = call.timeout == Duration::zero() ? aspen::kForever : call.timeout;
    // Keys are told apart by caller, and the source sees only this one.
    if (!call.idempotency_key.empty())
      options.idempotency_key = hex_of(digest_of({call.caller, call.idempotency_key}));
    return remote.rpc_call(target, call.data, call.encoding, options).get(stop);
  }
  options.duration_max = call.timeout;
  const aspen::RpcStream stream =
      (call.streams_request() ? remote.rpc_open(target, call.streams_reply(), options)
                              : remote.rpc_call_stream(target, call.data, call.encoding, options))
          .get(stop);
  std::jthread upload;
  if (call.streams_request()) {
    upload = std::jthread([&](const std::stop_token& ended) {
      while (!ended.stop_requested()) {
        try {
          const std::optional<aspen::RpcBody> part = parts.read(250ms);
          (part ? stream.send(part->data, part->encoding, {aspen::kForever}) : stream.finish()).get(ended);
          if (!part) return;
        } catch (const Error& error) {
          if (error.code != Code::kDeadlineExceeded) return;  // one side has ended the call, and reports why
        }
      }
    });
  }
  for (;;) {
    std::vector<aspen::RpcBody> replies = stream.next({aspen::kForever}).get(stop);
    if (replies.empty()) return {};
    if (!call.streams_reply()) return std::move(replies[0]);
    for (aspen::RpcBody& reply : replies) call.send(std::move(reply));
  }
}

Strings source_methods(const Pull& pull) {
  for (const aspen::ServiceInfo& service : pull.catalog.wait(pull.remote.rpc_services())) {
    if (service.name == pull.definition.source) return service.methods;
  }
  return {};
}

// Provides the service locally, with a thread for each call.
class Proxy {
 public:
  Proxy(const Pull& pull, const Border& border, Strings of)
      : methods(std::move(of)),
        pull_(pull),
        border_(border),
        service_(pull.catalog.wait(pull.catalog.node.rpc_serve(
            pull.definition.into, methods,
            {.concurrency_max = kForwardedCallsMax, .queue_max = 1024, .grace = 1ms}))),
        next_(service_.next({aspen::kForever})) {}
  ~Proxy() { service_.close(); }

  void poll(Duration patience) {
    calls_.remove_if([](const Running& each) { return each.done.load(); });
    if (!next_.wait_for(patience)) return;
    std::vector<aspen::RpcRequest> requests = next_.get();
    if (requests.empty()) throw Error(Code::kShutdown, "the node has closed the service");
    next_ = service_.next({aspen::kForever});
    for (aspen::RpcRequest& request : requests) {
      if (request.kind != aspen::RequestKind::kCancel) {
        start(std::move(request));
      } else if (const auto found = std::ranges::find(calls_, request.call, &Running::id);
                 found != calls_.end()) {
        found->thread.request_stop();
      }
    }
  }

  const Strings methods;

 private:
  struct Running {
    uint64_t id = 0;
    std::atomic<bool> done = false;
    std::jthread thread;
  };

  void start(aspen::RpcRequest request) {
    Running& running = calls_.emplace_back();
    running.id = request.call;
    running.thread = std::jthread([this, &running,
                                   request = std::move(request)](std::stop_token stop) mutable {
      aspen::Call call(std::move(request), service_, std::move(stop));
      const aspen::Method streamed = [this](aspen::Call& each, aspen::Parts& parts) { forward(each, parts); };
      const aspen::Method single = [this](aspen::Call& each, aspen::Parts& parts) {
        return forward(each, parts);
      };
      try {
        (call.streams_reply() ? streamed : single).answer(call, service_);
      } catch (const Error&) {
        // The answer was refused, so the engine has failed the call.
      }
      running.done = true;
    });
  }

  aspen::RpcBody forward(aspen::Call& call, aspen::Parts& parts) const {
    if (!border_.cross(call.headers, pull_.own_id, pull_.source_id()))
      throw std::runtime_error("the call would go in a loop of mirrors, or comes from a blocked cluster");
    try {
      return forward_call(pull_.remote, pull_.definition.source + "." + call.method, call, parts);
    } catch (const Error& error) {
      if (error.code == Code::kBadRequest) throw aspen::BadRequest(error.what(), error.applied);
      if (error.status != 0) throw aspen::StatusError(static_cast<uint16_t>(error.status), error.what());
      throw;
    }
  }

  const Pull& pull_;
  const Border& border_;
  const aspen::Service service_;
  aspen::Op<std::vector<aspen::RpcRequest>> next_;
  std::list<Running> calls_;
};

void publish_again(const Pull& pull, const Border& border, std::vector<aspen::ChannelMessage> messages) {
  uint64_t lost = 0;
  for (aspen::ChannelMessage& message : messages) {
    lost += message.missed;
    if (!border.cross(message.headers, pull.source_id(), pull.own_id)) continue;
    try {
      pull.catalog.wait(
          pull.catalog.node.channel_publish(message.channel, message.data, {.headers = message.headers}));
    } catch (const Error& error) {
      if (error.code != Code::kLimitExceeded) throw;  // it has no space for another header
      ++lost;
    }
  }
  pull.term.progress.update([&](Status& status) { status.dropped += lost; });
}

void take_beats(Pull& pull) {
  check_stop(pull.catalog.stop);
  while (pull.peek() != nullptr) pull.receive().expect("beat");
}

class Listener {
 public:
  // A slow link must not hold up the source's publishers.
  Listener(const Catalog& source, const string& pattern)
      : subscription_(source.wait(source.node.channel_subscribe(
            pattern, {.overflow = aspen::Overflow::kDropOldest, .skip_retained = true}))) {}

  std::vector<aspen::ChannelMessage> take() {
    if (!next_) next_ = subscription_.next({.timeout = aspen::kForever, .count_max = 256});
    if (!next_->wait_for(kFeedPatience)) return {};
    std::vector<aspen::ChannelMessage> messages = next_->get();
    next_.reset();
    if (messages.empty()) throw Error(Code::kUnavailable, "the subscription has ended");
    return messages;
  }

 private:
  const aspen::Subscription subscription_;
  std::optional<aspen::Op<std::vector<aspen::ChannelMessage>>> next_;
};

bool matches_pattern(string_view channel, string_view pattern) {
  for (; !pattern.empty(); pattern.remove_prefix(1)) {
    if (pattern[0] != '*' && pattern[0] != '>' && !channel.starts_with(pattern[0])) return false;
    const size_t matched = pattern[0] == '>' ? channel.size() : pattern[0] == '*' ? channel.find('/') : 1;
    channel.remove_prefix(std::min(matched, channel.size()));
  }
  return channel.empty();
}

// A ticket can allow a subscription only by prefix. With any other pattern, the source's runner subscribes.
void pull_channel_from_feed(Pull& pull, const Border& border) {
  pull.open({{"messages", true}});
  const layers::StoredName pattern = layers::StoredName::of(pull.definition.source);
  for (;;) {
    const Message batch = pull.receive_data();
    for (Decoder in(batch.expect("messages").body); !in.done();) {
      aspen::ChannelMessage message = take_published(in);
      const layers::StoredName channel = layers::StoredName::of(message.channel);
      if (channel.store != pattern.store || !matches_pattern(channel.name, pattern.name)) continue;
      publish_again(pull, border, {std::move(message)});
    }
  }
}

}  // namespace

void feed_channel(Feed& feed) {
  Listener listener(feed.catalog, feed.subject.name);
  feed.start(Json::object(), [] { return 0; });
  for (;; feed.reached(feed.mark(), 0)) {
    feed.check();
    Message batch{{{"type", "messages"}}};
    for (const aspen::ChannelMessage& message : listener.take()) put_published(batch.body, message);
    if (!batch.body.empty()) feed.send(batch);
  }
}

void pull_channel(Pull& pull) {
  const Border border(pull.catalog);
  const Catalog source{pull.remote, "", "", pull.catalog.stop};
  if (!source.allows(source.to_read({"channel", pull.definition.source}).front()))
    return pull_channel_from_feed(pull, border);
  pull.open(Json::object());
  for (Listener listener(source, pull.definition.source);; take_beats(pull)) {
    std::vector<aspen::ChannelMessage> messages = listener.take();
    for (const aspen::ChannelMessage& message : messages) pull.term.progress.received(message.data.size());
    publish_again(pull, border, std::move(messages));
  }
}

void pull_service(Pull& pull) {
  pull.open(Json::object());
  const Border border(pull.catalog);
  std::optional<Proxy> proxy;
  for (Clock::time_point look_at;; take_beats(pull)) {
    if (Clock::now() >= look_at) {
      look_at = Clock::now() + 1s;
      Strings methods = source_methods(pull);
      pull.problem = methods.empty() ? "the source has no provider of " + ticked(pull.definition.source) : "";
      if (proxy && proxy->methods != methods) proxy.reset();
      if (!proxy && !methods.empty()) proxy.emplace(pull, border, std::move(methods));
    }
    proxy ? proxy->poll(250ms) : static_cast<void>(rest(250ms, pull.catalog.stop));
  }
}

}  // namespace mirror
