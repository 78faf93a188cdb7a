#include "core/kv_service/watch_service.h"

#include <algorithm>

#include "core/base/buggify.h"
#include "core/base/memory_budget.h"
#include "core/base/mutant.h"
#include "core/crypto/store_name.h"
#include "core/kv/limits.h"
#include "core/kv_service/named_store.h"
#include "core/net/limits.h"

namespace aspen::node {
namespace {

constexpr DurationNs kTickPeriod = 20 * kMillisecond;
constexpr DurationNs kIdleTickPeriod = 100 * kMillisecond;  // without watchers
constexpr DurationNs kLeaderlessMax = 3 * kSecond;
// Of catching up, in one turn of the engine: what else there is to do must not wait.
constexpr int kStepsPerTurn = 4;

}  // namespace

// What the replica's state machine has of the past.
class WatchService::Source final : public kv::ChangeSource {
 public:
  Source(Replica& replica, kv::Keyspace keyspace) : replica_(replica), keyspace_(keyspace) {}
  Result<Page> changes(uint64_t from, uint64_t to, size_t bytes_max, const kv::WatchRequest* only) override {
    was_read_ = true;
    const store::KeyRange wanted =
        only != nullptr ? store::KeyRange{only->start, only->end} : store::KeyRange();
    // With previous records, whoever asks: watchers at the same place share a page.
    ASPEN_TRY(kv::Changes changes,
              note_damage(replica_.machine().changes(from, bytes_max, true, keyspace_, wanted)));
    Page page{.until = std::min(to, changes.upto)};
    for (kv::ChangeSet& set : changes.sets) {
      if (set.revision <= to) page.sets.push_back(std::make_shared<kv::ChangeSet>(std::move(set)));
    }
    return page;
  }
  uint64_t compacted() const override { return replica_.machine().compacted(); }
  bool was_read() const { return was_read_; }

 private:
  // CORRUPT ends the watch, so it is only for damage that no other copy can make good.
  Result<kv::Changes> note_damage(Result<kv::Changes> read) {
    if (read || read.error().code != Code::CORRUPT) return read;
    replica_.scrubber().note(read.error());
    if (!replica_.group().is_alone() || replica_.can_rebuild()) read.error().code = Code::UNAVAILABLE;
    return read;
  }

  Replica& replica_;
  const kv::Keyspace keyspace_;
  bool was_read_ = false;
};

WatchService::WatchService(rt::Executor& executor, Replica& replica, kv::Keyspace keyspace)
    : executor_(executor),
      replica_(replica),
      keyspace_(keyspace),
      hub_(replica.machine().applied(),
           {.ring_bytes_max = fit_memory(MemoryPart::small_buffer, limits::kWatchRingBytes)}),
      leader_seen_(executor.now()),
      work_([this] { work(); }),
      timer_(executor, [this] { tick(); }) {
  timer_.arm(next_multiple(executor_.now(), kIdleTickPeriod));
}

WatchService::~WatchService() {
  replica_.machine().on_changes(nullptr, keyspace_);
}

// What was applied up to now is in the store, what comes is published.
void WatchService::listen() {
  catch_up_with_state();
  if (std::exchange(listening_, true)) return;
  timer_.arm(next_multiple(executor_.now(), kTickPeriod));
  auto listener = [this](kv::Changes changes) {
    // A snapshot came between this call and the one before.
    const bool missed = changes.after > hub_.head() && !ASPEN_MUTANT("node-watch-misses-snapshot");
    if (missed) hub_.replaced(changes.after);
    std::vector<kv::ChangeSetPtr> sets;
    for (kv::ChangeSet& set : changes.sets) sets.push_back(std::make_shared<kv::ChangeSet>(std::move(set)));
    hub_.publish(sets, changes.upto);
    work_later();
  };
  replica_.machine().on_changes(listener, keyspace_);
}

void WatchService::stop_listening() {
  if (!std::exchange(listening_, false)) return;
  replica_.machine().on_changes(nullptr, keyspace_);
  hub_.replaced(hub_.head());  // drops the ring
}

// The hub may not have heard of what was applied last: it came with a snapshot, or while nobody watched.
void WatchService::catch_up_with_state() {
  const uint64_t applied = replica_.machine().applied();
  if (replica_.driver().replacing() || applied <= hub_.head()) return;
  if (ASPEN_MUTANT("node-watch-deaf-is-quiet")) return hub_.publish({}, applied);
  hub_.replaced(applied);
}

// Errors: of a member that should not be asked.
Result<> WatchService::usable() const {
  const raft::Driver& driver = replica_.driver();
  if (const auto& stopped = driver.failure()) {
    return fail(Code::UNAVAILABLE, "this member has stopped: {}", stopped->message);
  }
  if (executor_.now() - leader_seen_ > kLeaderlessMax) {
    return fail(Code::UNAVAILABLE, "this member has not heard of a leader for {} ms",
                (executor_.now() - leader_seen_) / kMillisecond);
  }
  if (driver.behind()) return fail(Code::UNAVAILABLE, "this member is behind its leader; see `aspen health`");
  return {};
}

// A watch would otherwise wait for a revision that never comes.
Result<> WatchService::check(const kv::WatchRequest& request) const {
  ASPEN_CHECK(usable());
  ASPEN_CHECK(kv::validate(request));
  const uint64_t applied = replica_.machine().applied();
  if (applied == 0 || !is_of_later_store(request.first_revision, applied)) return {};
  return fail(Code::INVALID_ARGUMENT, "revision {} is of another store; this one is at {}",
              request.first_revision, applied);
}

// --- this node's own ---

Result<WatchService::Opened> WatchService::open(kv::WatchRequest request, size_t credit, Sink sink) {
  ASPEN_CHECK(check(request));
  ASPEN_CHECK(authorize_read(replica_.schema(), Caller::member({}), request.start, request.end, keyspace_));
  listen();
  const uint64_t watcher = last_watcher_ + 1;
  ASPEN_TRY(uint64_t first, hub_.add(watcher, std::move(request), credit, executor_.now()));
  last_watcher_ = watcher;
  routes_[watcher].sink = std::move(sink);
  work_later();
  return Opened{watcher, first};
}

void WatchService::add_credit(uint64_t watcher, size_t bytes) {
  hub_.add_credit(watcher, bytes);
  work_later();
}

void WatchService::ask_mark(uint64_t watcher) {
  hub_.ask_progress(watcher);
  work_later();
}

void WatchService::cancel(uint64_t watcher) {
  hub_.remove(watcher);
  routes_.erase(watcher);
}

// --- those of peers ---

void WatchService::accept(net::Stream& stream, std::string_view store) {
  auto peer = std::make_shared<Peer>();
  const net::Connection& connection = stream.connection();
  peer->caller = Caller::peer(connection.peer(), crypto::inside_store(connection.membership(), store));
  peer->stream = &stream;
  stream.await_while([] { return false; });  // it is the watcher who waits
  stream.on_close([this, peer](const Error&) { closed(peer); });
  stream.on_frame([this, peer](Bytes frame) {
    auto call = decode_watch_call(frame);
    if (!call) return peer->stream->reset(Code::PROTOCOL, call.error().message);
    handle(peer, std::move(*call));
  });
}

void WatchService::closed(const std::shared_ptr<Peer>& peer) {
  peer->stream = nullptr;
  for (const auto& [id, watcher] : peer->watchers) cancel(watcher);
  if (auto count = peer_watchers_.find(peer->caller.node); count != peer_watchers_.end()) {
    count->second -= std::min(count->second, peer->watchers.size());
    if (count->second == 0) peer_watchers_.erase(count);
  }
  shares_.remove(peer->caller.ticket->share, peer->watchers.size());
  peer->watchers.clear();
  peer->waiting.clear();
}

void WatchService::handle(const std::shared_ptr<Peer>& peer, WatchCall call) {
  if (auto* open = std::get_if<WatchOpen>(&call)) {
    const uint64_t id = open->id;
    if (peer->watchers.contains(id)) {
      return peer->stream->reset(Code::PROTOCOL, fmt::format("watch {} is open already", id));
    }
    Result<uint64_t> first = this->open(peer, std::move(*open));
    WatchNews answer = first ? WatchNews(WatchOpened{id, *first}) : WatchNews(WatchEnded{id, first.error()});
    if (auto sent = peer->stream->send(encode(answer)); !sent) {
      peer->stream->reset(sent.error().code, "the peer does not take its answers");
    }
    return work_later();
  }
  // One that has ended here may not have heard of it.
  uint64_t id = std::visit([](const auto& named) { return named.id; }, call);
  auto found = peer->watchers.find(id);
  if (found == peer->watchers.end()) return;
  const uint64_t watcher = found->second;
  if (auto* credit = std::get_if<WatchCredit>(&call)) {
    add_credit(watcher, credit->bytes);
  } else if (std::holds_alternative<WatchAsk>(call)) {
    ask_mark(watcher);
  } else {
    cancel(watcher);
    forget(*peer, id);
    std::erase_if(peer->waiting, [id](const auto& waiting) { return waiting.id == id; });
  }
}

Result<uint64_t> WatchService::open(const std::shared_ptr<Peer>& peer, WatchOpen open) {
  ASPEN_CHECK(check(open.request));
  const Caller& caller = peer->caller;
  if (!ASPEN_MUTANT("node-watch-out-of-scope")) {
    ASPEN_CHECK(authorize_read(replica_.schema(), caller, open.request.start, open.request.end, keyspace_));
  }
  const Share share = caller.ticket->share;
  ASPEN_CHECK(check_share(share, {shares_.held(share), routes_.size(), limits::kWatchersMax}, "watches"));
  size_t& count = peer_watchers_[caller.node];
  const bool full = count >= limits::kWatchersPerPeerMax && !ASPEN_MUTANT("node-watch-peers-unlimited");
  if (full || ASPEN_BUGGIFY("node-watch-refused")) {
    return fail(Code::OVERLOADED, "this node has {} watches at this member; at most {}", count,
                limits::kWatchersPerPeerMax);
  }
  // The hub keeps the bounds twice.
  const size_t bytes =
      limits::kRequestOverheadBytes + (2 * (open.request.start.size() + open.request.end.size()));
  ASPEN_TRY(ShareHold hold, peer->stream->connection().requests.take(bytes, "request bytes"));
  listen();
  const uint64_t watcher = last_watcher_ + 1;
  ASPEN_TRY(uint64_t first, hub_.add(watcher, std::move(open.request), open.credit, executor_.now()));
  last_watcher_ = watcher;
  ++count;
  shares_.add(share);
  routes_[watcher] = {.peer = peer, .id = open.id, .sink = {}, .hold = std::move(hold)};
  peer->watchers[open.id] = watcher;
  if (peer->held()) hub_.hold(watcher, true);
  return first;
}

// The peer's watch is none any more.
void WatchService::forget(Peer& peer, uint64_t id) {
  if (peer.watchers.erase(id) == 0) return;
  shares_.remove(peer.caller.ticket->share);
  auto count = peer_watchers_.find(peer.caller.node);
  if (--count->second == 0) peer_watchers_.erase(count);
}

// --- the work of a turn ---

void WatchService::work() {
  Source source(replica_, keyspace_);
  // While a snapshot replaces the state, nothing of it may be read.
  bool more = false;
  for (int i = 0; i < kStepsPerTurn && !replica_.driver().replacing(); ++i) {
    more = hub_.catch_up(source);
    if (!more || source.was_read()) break;
  }
  flush();
  if (more) executor_.schedule(work_);
}

void WatchService::flush() {
  for (kv::WatchOutput& output : hub_.take_outputs()) {
    auto found = routes_.find(output.watcher);
    if (found == routes_.end()) continue;
    const bool ended = output.kind == kv::WatchOutput::Kind::ended;
    if (output.error) replica_.explain_compaction(*output.error);
    if (found->second.peer) {
      std::shared_ptr<Peer> peer = found->second.peer;
      const uint64_t id = found->second.id;
      if (ended) {
        routes_.erase(found);
        forget(*peer, id);
      }
      send(peer, id, std::move(output));
      continue;
    }
    // The sink may cancel its watch.
    Sink sink = std::move(found->second.sink);
    if (ended) routes_.erase(found);
    const uint64_t watcher = output.watcher;
    sink(output);
    if (auto again = routes_.find(watcher); again != routes_.end()) again->second.sink = std::move(sink);
  }
}

void WatchService::send(const std::shared_ptr<Peer>& peer, uint64_t id, kv::WatchOutput output) {
  if (peer->stream == nullptr) return;
  const bool was_held = peer->held();
  peer->waiting.emplace_back(id, std::move(output));
  if (!was_held && pour(*peer)) return;
  count_waiting(*peer);
  if (was_held) return;
  hold(*peer, true);
  held_.push_back(peer);
}

// Counts the newest waiting output. Over its share the peer loses the stream, and resumes its watches.
void WatchService::count_waiting(Peer& peer) {
  const ShareHold& ticket = peer.stream->connection().requests;
  if (!ticket) return;
  Waiting& newest = peer.waiting.back();
  size_t bytes = sizeof(Waiting);
  for (const kv::WatchFragment& fragment : newest.output.fragments) {
    bytes += (2 * sizeof(fragment)) + (fragment.events.capacity() * sizeof(uint32_t));
    std::weak_ptr<ShareHold>& known = kept_sets_[{peer.caller.ticket->share, fragment.changes.get()}];
    std::shared_ptr<ShareHold> set = known.lock();
    if (!set) known = set = std::make_shared<ShareHold>(ticket.another(kv::cost(*fragment.changes)));
    newest.sets.push_back(std::move(set));
  }
  newest.hold = ticket.another(bytes);
  if (ticket.has_space()) return;
  const Error why = ticket.refusal("request bytes");
  peer.waiting.clear();
  peer.stream->reset(why.code, why.message);
}

// Gives the stream what it takes. True when nothing waits any more.
bool WatchService::pour(Peer& peer) {
  while (!peer.waiting.empty() && peer.stream != nullptr) {
    bool full =
        peer.stream->buffered() >= limits::kWatchStreamBytesMax || ASPEN_BUGGIFY("node-watch-stream-full");
    if (full || peer.stream->connection().short_of_buffers()) return false;
    const Waiting& next = peer.waiting.front();
    if (auto sent = peer.stream->send(encode(next.id, next.output)); !sent) {
      peer.waiting.clear();
      peer.stream->reset(sent.error().code, "the peer does not take its events");
      return true;
    }
    peer.waiting.pop_front();
  }
  return true;
}

void WatchService::hold(Peer& peer, bool held) {
  // In the order of the ids: that of the map is not the same everywhere.
  std::vector<uint64_t> watchers;
  for (const auto& [id, watcher] : peer.watchers) watchers.push_back(watcher);
  std::ranges::sort(watchers);
  for (uint64_t watcher : watchers) hub_.hold(watcher, held);
}

void WatchService::tick() {
  timer_.arm(next_multiple(executor_.now(), listening_ ? kTickPeriod : kIdleTickPeriod));
  const raft::Driver& driver = replica_.driver();
  if (driver.leader() != raft::kNobody) leader_seen_ = executor_.now();
  const Result<> serves = usable();
  if (!serves) end_all(serves.error());
  if (!serves && ASPEN_MUTANT("node-watch-end-is-held")) return;
  // Also on a member that cannot serve, because the end of a watch may be what waits.
  std::erase_if(held_, [this](const std::shared_ptr<Peer>& peer) {
    if (!pour(*peer)) return false;
    hold(*peer, false);
    return true;
  });
  if (!serves) return;
  std::erase_if(kept_sets_, [](const auto& entry) { return entry.second.expired(); });
  if (hub_.size() == 0) return stop_listening();
  catch_up_with_state();
  hub_.compacted(replica_.machine().compacted());
  hub_.tick(executor_.now());
  work_later();
}

void WatchService::end_all(const Error& error) {
  std::vector<uint64_t> watchers;
  for (const auto& [watcher, route] : routes_) watchers.push_back(watcher);
  std::ranges::sort(watchers);
  for (uint64_t watcher : watchers) hub_.end(watcher, error);
  flush();
}

}  // namespace aspen::node
