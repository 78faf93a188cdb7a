#include "layers/mirror/feed.hpp"

#include "layers/mirror/owner.hpp"
#include "layers/support/basics.hpp"

namespace mirror {
namespace {

constexpr uint32_t kFeedsMax = 256;

void run_feed(Feed& feed) {
  if (feed.subject.has_keys() || feed.subject.has_pins()) return feed_set(feed);
  if (feed.subject.kind == "log") return feed_log(feed);
  if (feed.subject.kind == "docs") return feed_docs(feed);
  if (feed.subject.kind == "channel" && feed.request.header.value("messages", false))
    return feed_channel(feed);
  // Messages and calls travel directly, so the feed only confirms the contact.
  feed.start(Json::object(), [] { return 0; });
  for (;; rest(kFeedPatience, feed.catalog.stop)) {
    feed.check();
    feed.reached(feed.mark(), 0);
  }
}

void answer_pull(const Catalog& catalog, aspen::Call& call, aspen::Parts& parts) {
  try {
    Feed feed(catalog, call, parts);
    try {
      run_feed(feed);
    } catch (const Reset&) {
      feed.send({{{"type", "reset"}}});
    } catch (const Error& error) {
      if (error.code != Code::kCompacted) throw;
      feed.send({{{"type", "reset"}}});
    }
  } catch (const Halt& halt) {
    throw aspen::StatusError(kHaltStatus, halt.what());
  }
}

}  // namespace

Feed::Feed(const Catalog& of, aspen::Call& call, aspen::Parts& parts)
    : call_(call),
      parts_(parts),
      stop_(of.stop),
      on_cancel_(call.stop_token(), [this] { stop_.request(); }),
      catalog(of.until(stop_.token())),
      request(receive(30s)),
      subject{text(request.header, "kind"), text(request.header, "name")},
      identity(catalog.identity()) {
  if (number(request.header, "protocol") != kProtocol)
    throw Halt("the source speaks version 1 of the mirrors' protocol; upgrade its runners");
  try {
    catalog.check(subject);
    if (subject.relayable()) catalog.require(catalog.to_read(subject));  // or it would list no pins
  } catch (const Error& error) {
    if (error.code != Code::kInvalidArgument && error.code != Code::kPermissionDenied) throw;
    throw Halt(string("the source's runner cannot serve it: ") + error.what());
  }
  for (const Permission& needed : catalog.to_read(subject)) {
    if (!call.allows(needed.in_store(), needed.prefix) &&
        !call.allows(needed.in_store(), needed.exact().prefix))
      throw Halt("the source's ticket lacks " + ticked(needed.entry()));
  }
  if (!subject.relayable() && subject.kind != "service") return;
  for (const Definition& each : catalog.definitions()) {
    if (each.subject(each.into) == subject) relayed = each;
  }
}

void Feed::start(Json hello, std::function<uint64_t()> target) {
  Strings path = relayed ? catalog.status(relayed->name).path : Strings{};
  if (relayed && path.empty()) {
    if (subject.relayable())
      throw Error(Code::kUnavailable, "the source's own mirror has not reached its source");
    relayed.reset();
  }
  path.push_back(identity.id());
  if (catalog.standing(text(request.header, "cluster")) == "blocked")
    throw Halt("the source has blocked this cluster");
  hello.update({{"type", "hello"}, {"seal", identity.seal({{"kind", "hello"}})}, {"path", path}});
  hello["store"] = catalog.node.store_name();
  send({std::move(hello)});
  beats_ = std::jthread([this, target = std::move(target)](const std::stop_token& ended) {
    const std::stop_callback cancel(ended, [this] { stop_.request(); });
    try {
      do {
        beat(target);
      } while (rest(1s, ended));
    } catch (...) {
      const std::lock_guard lock(mutex_);
      failure_ = std::current_exception();
    }
  });
}

void Feed::beat(const std::function<uint64_t()>& target) {
  int64_t time_ms = layers::unix_ms();
  if (catalog.standing(text(request.header, "cluster")) == "blocked")
    throw Halt("the source has blocked this cluster");
  const std::optional<aspen::Entry> id = catalog.get(catalog.prefix + "config/id");
  if (!id || id->value != identity.id()) throw Error(Code::kUnavailable, "the source has a new id");
  Json header{{"type", "beat"}};
  if (relayed) {
    const Status own = catalog.status(relayed->name);
    time_ms = own.synced_ms;
    header["upstream"] = own.cause;
  }
  if (owner_.is_null()) owner_ = find_owner(catalog, subject);
  if (!owner_.is_null()) header["owner"] = owner_;
  const uint64_t head = target();
  header["head"] = head;
  if (const std::lock_guard lock(mutex_); !mark_ && time_ms != 0) mark_ = {head, time_ms};
  send({std::move(header)});
}

void Feed::send(const Message& message) {
  const std::lock_guard lock(sending_);
  for (string& part : to_parts(message)) call_.send(std::move(part));
}

Message Feed::receive(Duration timeout) {
  while (inbox_.front() == nullptr) {
    const std::optional<aspen::RpcBody> part = parts_.read(timeout);
    if (!part) throw Error(Code::kProtocol, "the request ends early");
    inbox_.add(part->data);
  }
  return inbox_.take();
}

std::optional<Feed::Mark> Feed::mark() {
  const std::lock_guard lock(mutex_);
  return mark_;
}

void Feed::reached(const std::optional<Mark>& mark, uint64_t sent) {
  if (!mark || sent < mark->target) return;
  send({{{"type", "beat"}, {"age_ms", std::max<int64_t>(layers::unix_ms() - mark->time_ms, 0)}}});
  const std::lock_guard lock(mutex_);
  mark_.reset();
}

void Feed::check() {
  check_stop(catalog.stop);
  const std::lock_guard lock(mutex_);
  if (failure_) std::rethrow_exception(failure_);
}

Json Feed::seal(Json statement) const {
  statement.update({{"kind", subject.kind}, {"name", subject.name}});
  return identity.seal(std::move(statement));
}

std::optional<Json> Feed::own_statement() const {
  const Json presented = request.header.value("seal", Json());
  if (presented.is_null()) return std::nullopt;
  Json statement = open_seal(presented);
  if (text(statement, "origin") != identity.id() || text(statement, "network") != identity.network() ||
      Subject{text(statement, "kind"), text(statement, "name")} != subject)
    return std::nullopt;
  return statement;
}

aspen::Server serve_feeds(const Catalog& catalog, aspen::PluginMetric open_feeds) {
  const auto pull = [catalog, open_feeds](aspen::Call& call, aspen::Parts& parts) {
    ++open_feeds;
    const std::shared_ptr<void> counted(nullptr, [&](void*) { --open_feeds; });
    answer_pull(catalog, call, parts);
  };
  return catalog.node.serve(catalog.service(), {{"pull", pull}},
                            {.concurrency_max = kFeedsMax, .grace = 100ms});
}

}  // namespace mirror
