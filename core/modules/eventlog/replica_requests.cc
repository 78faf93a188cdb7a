// How a replica answers requests. The leader serves all that programs ask.
#include "core/module/tasks.h"
#include "core/modules/eventlog/host.h"

namespace aspen::eventlog {

constexpr uint64_t kNameOverheadBytes = 32;  // of a cursor or a producer, in the size of its log
namespace {

constexpr int kRepairsPerReadMax = 512;
constexpr DurationNs kExportPinTime = 30 * kSecond;
constexpr DurationNs kEntryTime = 300 * kMillisecond;  // after that the upkeep does it

// For an answer of the driver, which may come after the task has gone.
template <typename T>
class Awaited {
 public:
  auto callback() const {
    return [result = result_](Result<T> value) { result->set(std::move(value)); };
  }
  rt::Task<Result<T>> get(rt::Cx& cx) {
    ASPEN_CO_TRY(Result<T> value, co_await result_->recv(cx));
    co_return value;
  }

 private:
  std::shared_ptr<rt::Oneshot<Result<T>>> result_ = std::make_shared<rt::Oneshot<Result<T>>>();
};

std::unexpected<Error> removed_offset(const std::string& name, uint64_t offset, uint64_t first) {
  auto failure =
      fail(Code::COMPACTED,
           "retention has removed offset {} of {}; the oldest that is kept is {}, so read from there", offset,
           title(name), first);
  failure.error().revision = first;
  return failure;
}

uint64_t start_of(const State& state, const Read& read) {
  switch (read.from) {
    case From::offset:
      return read.offset;
    case From::end:
      return state.tail.end.offset;
    case From::cursor:
      return state.offset_of(read.cursor).value_or(state.first);
    case From::first:
    case From::time:
      break;
  }
  return state.first;
}

}  // namespace

Redirect Replica::redirect() {
  Redirect elsewhere{log_.nodes};
  node::Group* open = group();
  const std::string here =
      fmt::format("the replica of {} on member {}", title(name()), host_.self().short_string());
  if (open == nullptr) {
    elsewhere.reason =
        failure_ ? fmt::format("{} has stopped: {}", here, failure_->message) : here + " is opening";
  } else if (const raft::Member* leader = open->leader()) {
    elsewhere.nodes = {leader->node};
  } else if (open->driver().core().config().members.empty()) {
    elsewhere.reason = here + " is empty, and waits for a leader among the others";
  } else {
    elsewhere.reason = fmt::format(
        "no quorum: {} has no leader; start a majority of its {} replicas, not counting any that lost their "
        "data, or see `aspen doctor`",
        title(name()), log_.nodes.size());
  }
  return elsewhere;
}

Result<node::Group*> Replica::leading() {
  node::Group* open = group();
  if (open != nullptr && open->leads() && !open->driver().failure() && !is_retired() && !is_sealed())
    return open;
  return fail(Code::NOT_LEADER, "member {} no longer leads {}", host_.self().short_string(), title(name()));
}

rt::Task<Result<Reply>> Replica::handle(rt::Cx& cx, const module::Caller& caller, const Request& request) {
  node::Group* open = group();
  const bool alone = log_.nodes == std::vector{host_.self()};
  if (open == nullptr && failure_ && alone && failure_->code == Code::CORRUPT) {
    co_return fail(Code::CORRUPT,
                   "{} has no other replica, and cannot be opened: {}; restore a backup, or delete the log",
                   title(name()), failure_->message);
  }
  if (open == nullptr) co_return redirect();
  if (std::holds_alternative<Probe>(request)) {
    const raft::Config& config = open->driver().core().config();
    co_return Standing{open->peer(), config.members.empty() ? Bytes() : raft::encode(config)};
  }
  if (const auto* fetch = std::get_if<Fetch>(&request)) co_return co_await serve(cx, *fetch);
  const auto* wanted = std::get_if<Export>(&request);
  if (wanted != nullptr && wanted->stale && open->machine().applied() > 0)
    co_return co_await serve(cx, *wanted);
  if (!leading()) {
    open->wake();
    co_return redirect();
  }
  if (const Write* write = write_in(request)) {
    if (wants_remarks(*write)) co_return co_await serve_with_remarks(cx, caller, *write);
    co_return co_await serve(cx, caller, *write);
  }
  if (std::holds_alternative<Greet>(request)) {
    co_return storage_->inspect([this](const State& state) {
      return Greeting{id(), state.applied, state.sessions.size() + 1 >= sessions_max() / 2};
    });
  }
  if (const auto* read = std::get_if<Read>(&request)) co_return co_await serve(cx, *read);
  if (const auto* describe = std::get_if<Describe>(&request)) co_return co_await serve(cx, *describe);
  if (wanted != nullptr) co_return co_await serve(cx, *wanted);
  if (const auto* leave = std::get_if<Leave>(&request)) {
    co_return co_await (leave->hand_over ? hand_over(cx, caller.node) : remove(cx, caller.node));
  }
  if (!std::holds_alternative<Erase>(request))
    co_return fail(Code::PROTOCOL, "a replica serves no such request");
  ASPEN_CO_CHECK(co_await propose(cx, codec::encode(Seal{}), raft::Driver::Adds::nothing));
  co_return Data{};
}

rt::Task<Result<Bytes>> Replica::propose(rt::Cx& cx, Bytes command, raft::Driver::Adds adds) {
  ASPEN_CO_TRY(node::Group * open, leading());
  Awaited<Bytes> answer;
  open->driver().propose(std::move(command), answer.callback(), adds);
  Result<Bytes> reply = co_await answer.get(cx);
  // The replica opens again, or another one takes over.
  if (!reply && (reply.error().code == Code::IO || reply.error().code == Code::CORRUPT))
    reply.error().code = Code::UNAVAILABLE;
  co_return reply;
}

rt::Task<Result<>> Replica::confirm(rt::Cx& cx) {
  ASPEN_CO_TRY(node::Group * open, leading());
  Awaited<void> answer;
  open->driver().read(raft::ReadKind::index, answer.callback());
  const Result<> confirmed = co_await answer.get(cx);
  if (!confirmed) co_return fail(Code::UNAVAILABLE, "{}: {}", title(name()), confirmed.error().message);
  ASPEN_CO_CHECK(leading());
  co_return Result<>();
}

rt::Task<Result<Found>> Replica::find(rt::Cx& cx, Query query) {
  ASPEN_CO_CHECK(leading());
  const StoragePtr storage = storage_;
  if (Result<Found> found = find_records(storage->view(Storage::Source::memory), query)) co_return found;
  const View view = storage->view(Storage::Source::disk);
  for (int repairs = 0;; ++repairs) {
    Result<Found> found = co_await host_.reads->run(cx, [&] { return find_records(view, query); });
    if (!found && found.error().code == Code::IO) found.error().code = Code::UNAVAILABLE;
    if (found || found.error().code != Code::CORRUPT) co_return found;
    const uint64_t page = found.error().revision;
    const Result<> repaired = co_await repair(cx, storage, page);
    if (repaired && repairs < kRepairsPerReadMax) continue;
    if (!repaired && repaired.error().code != Code::CORRUPT) co_return std::unexpected(repaired.error());
    const auto resume = [&] { return Result<uint64_t>(offset_after_damage(view, page)); };
    ASPEN_CO_TRY(const uint64_t offset, co_await host_.reads->run(cx, resume));
    co_return fail(
        Code::CORRUPT,
        "{} is damaged, and no replica has an intact copy: {}; restore a backup, or read on from offset {}",
        title(name()), found.error().message, offset);
  }
}

uint64_t Replica::size() {
  if (group() == nullptr) return 0;
  return proposed_bytes_ + storage_->inspect([](const State& state) {
    uint64_t bytes = state.tail.end.position - state.base.position;
    for (const CursorRow& cursor : state.cursors) bytes += cursor.name.size() + kNameOverheadBytes;
    for (const ProducerRow& producer : state.producers) bytes += producer.name.size() + kNameOverheadBytes;
    return bytes;
  });
}

rt::Task<Result<Reply>> Replica::serve(rt::Cx& cx, const module::Caller& caller, const Write& write) {
  uint64_t bytes = 0;
  uint64_t cursor_bytes = 0;
  for (const Item& item : write.items) {
    if (std::holds_alternative<BeginAt>(item)) ASPEN_CO_CHECK(co_await host_.require_newest_version(cx));
    if (const auto* append = std::get_if<Append>(&item)) bytes += std::max<size_t>(append->records.size(), 1);
    const auto* cursor = std::get_if<SetCursor>(&item);
    if (cursor != nullptr && cursor->offset && group() != nullptr &&
        !storage_->inspect([&](const State& state) { return state.offset_of(cursor->name); }))
      cursor_bytes += cursor->name.size() + kNameOverheadBytes;
  }
  ASPEN_CO_CHECK(leading());
  if (bytes > 0) check_space();
  if (bytes + cursor_bytes > 0)
    ASPEN_CO_CHECK(host_.admission.check_append(caller.ticket, *this, bytes + cursor_bytes));
  report_forgotten_producers(write);
  using Adds = raft::Driver::Adds;
  proposed_bytes_ += bytes;
  Result<Bytes> proposed = co_await propose(cx, codec::encode(write), bytes > 0 ? Adds::data : Adds::nothing);
  proposed_bytes_ -= bytes;
  ASPEN_CO_TRY(const Bytes reply, std::move(proposed));
  if (reply.empty()) co_return fail(Code::UNAVAILABLE, "{} is being deleted", title(name()));
  ASPEN_CO_TRY(Written written, codec::decode<Written>(reply, "outcome of a write"));
  // Health and pins go by the entry, and the caller may ask for them next.
  if (std::ranges::any_of(write.items,
                          [](const Item& one) { return std::holds_alternative<Configure>(one); }))
    (void)co_await module::within(cx, kEntryTime, std::bind_front(&Replica::update_entry, this));
  co_return std::move(written);
}

// Committed records never change, so only the start of a reader, and the claim that it has reached the end,
// need a confirmed leader.
rt::Task<Result<Reply>> Replica::serve(rt::Cx& cx, const Read& read) {
  const auto end = [this] {
    return storage_->inspect([](const State& state) { return state.tail.end.offset; });
  };
  if (read.id == 0 && storage_->inspect([](const State& state) {
        return state.settings.age_max > 0 || state.settings.bytes_max > 0;
      })) {
    (void)co_await apply_retention(cx);
    ASPEN_CO_CHECK(leading());
  }
  if (read.id == 0 || (!read.wait && read.offset >= end())) {
    ASPEN_CO_CHECK(co_await confirm(cx));
  }
  const uint64_t start = storage_->inspect([&](const State& state) { return start_of(state, read); });
  // On whole seconds, so that many readers wake each other only that often.
  const TimeNs until = next_multiple(cx.now() + kFollowTime - kSecond / 2, kSecond);
  rt::Timer timer(cx.executor(), [this] { changed_.notify_all(); });
  while (read.wait && start >= end() && cx.now() < until) {
    timer.arm(until);
    ASPEN_CO_CHECK(co_await changed_.wait(cx));
    ASPEN_CO_CHECK(leading());
  }
  const uint64_t first = storage_->inspect([](const State& state) { return state.first; });
  if (start < first) co_return removed_offset(name(), start, first);
  Events events{.id = id(), .end = end()};
  ASPEN_CO_TRY(Found found, co_await find(cx, {{start, 0, read.time}, read.page, read.count_max}));
  events.offset = std::max(start, found.start.offset);
  ASPEN_TEST_ASSERT(read.time > 0 || events.offset == start);
  ASPEN_TEST_ASSERT(found.records.empty() || found.records.front().offset == events.offset);
  events.end = std::max(events.end, found.start.offset + found.records.size());
  events.page = found.page;
  events.events.reserve(found.records.size());
  for (Record& record : found.records) events.events.push_back({record.time, std::move(record.data)});
  co_return std::move(events);
}

rt::Task<Result<Reply>> Replica::serve(rt::Cx& cx, const Describe& describe) {
  ASPEN_CO_CHECK(co_await confirm(cx));
  if (describe.producer.empty() && !describe.cursors) (void)co_await apply_retention(cx);
  ASPEN_CO_TRY(node::Group * open, leading());
  Description description = storage_->inspect([&](const State& state) {
    return Description{.id = id(),
                       .first = state.first,
                       .end = state.tail.end.offset,
                       .bytes = state.tail.end.position - state.base.position,
                       .settings = state.settings,
                       .leader = host_.self(),
                       .sequence = state.sequence_of(describe.producer),
                       .cursors = describe.cursors ? state.cursors : std::vector<CursorRow>()};
  });
  for (const raft::Member& member : open->driver().core().config().members) {
    if (member.role == raft::MemberRole::voter) description.voters.push_back(member.node);
  }
  std::ranges::sort(description.voters);
  co_return std::move(description);
}

rt::Task<Result<Reply>> Replica::serve(rt::Cx& cx, const Export& wanted) {
  if (wanted.state && !wanted.stale) ASPEN_CO_CHECK(co_await confirm(cx));
  const StoragePtr storage = storage_;
  const auto first_page = [&] {
    return storage->inspect([](const State& state) { return state.first_page(); });
  };
  if (wanted.page < kNumberMax) {
    export_until_ = cx.now() + kExportPinTime;
    if (export_pin_ == nullptr) export_pin_ = storage->pin(first_page());
  }
  if (wanted.state) co_return Data{storage->inspect([](const State& state) { return codec::encode(state); })};
  const Result<Pages> pages = co_await read_pages(cx, storage, wanted.page, wanted.end_page);
  if (pages) co_return Data{codec::encode(*pages)};
  if (pages.error().code == Code::UNAVAILABLE && wanted.page < first_page())
    co_return fail(Code::COMPACTED, "retention removed a part of {} while it was copied", title(name()));
  co_return std::unexpected(pages.error());
}

rt::Task<Result<Reply>> Replica::serve(rt::Cx& cx, const Fetch& fetch) {
  const StoragePtr storage = storage_;
  // With Durability::interval, a replica of an earlier term may have records that a power cut took back.
  if (durability() == Durability::interval &&
      storage->inspect([](const State& state) { return state.term; }) < fetch.term) {
    co_return fail(Code::UNAVAILABLE, "the replica on member {} is behind", host_.self().short_string());
  }
  ASPEN_CO_TRY(const Page page,
               co_await host_.reads->run(cx, [&] { return storage->read_page(fetch.page); }));
  co_return Data{*page};
}

rt::Task<Result<Reply>> Replica::hand_over(rt::Cx& cx, NodeId except) {
  ASPEN_CO_TRY(node::Group * open, leading());
  const raft::Status status = open->driver().status();
  for (const raft::Member& member : status.config.members) {
    const auto progress = status.progress.find(member.peer);
    const bool in_contact =
        member.peer != open->peer() && progress != status.progress.end() && progress->second.active;
    if (!in_contact || member.node == except || member.role != raft::MemberRole::voter) continue;
    Awaited<node::NewLeader> answer;
    open->transfer({.group = entry_.group, .to = member.node}, answer.callback());
    if (co_await answer.get(cx)) co_return Data{};
    break;
  }
  co_return fail(Code::UNAVAILABLE, "no other replica of {} has taken over", title(name()));
}

rt::Task<Result<Reply>> Replica::remove(rt::Cx& cx, NodeId node) {
  ASPEN_CO_TRY(node::Group * open, leading());
  Awaited<node::MemberRemoved> answer;
  open->remove(node, answer.callback());
  const Result<node::MemberRemoved> removed = co_await answer.get(cx);
  if (removed || removed.error().code == Code::NOT_FOUND) co_return Data{};
  co_return fail(Code::UNAVAILABLE, "{}", removed.error().message);
}

}  // namespace aspen::eventlog
