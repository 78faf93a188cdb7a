#include "core/modules/copies/cut.h"

#include <ranges>

#include "core/kv_service/router.h"
#include "core/modules/copies/hosting.h"

namespace aspen::copies {
namespace {

using Step = Session::Step;

constexpr DurationNs kKeepTime = kSecond;
constexpr DurationNs kReleaseTime = 3 * kSecond;
constexpr DurationNs kFetchTime = 30 * kSecond;
constexpr DurationNs kFetchPatience = 15 * kSecond;  // for a member that cannot be reached
constexpr DurationNs kFetchPause = 100 * kMillisecond;

}  // namespace

std::map<uint64_t, NodeId> choose_captures(const std::map<NodeId, Captured>& captures,
                                           std::set<uint64_t>* lenient) {
  replicas::Census census;
  std::map<uint64_t, NodeId> sources;
  std::set<uint64_t> groups;
  for (const auto& [node, captured] : captures) {
    census.members.members.push_back({.node = node, .address = {}});
    census.add(node, captured.parts);
    for (const Part& part : captured.parts) {
      groups.insert(part.group);
      if (part.leads) sources[part.group] = node;
    }
  }
  for (const uint64_t group : groups) {
    const replicas::Quorum quorum = replicas::quorum_of(census, {.group = group});
    if (sources.contains(group) || quorum.newest == nullptr) continue;
    // A running majority may elect a leader that drops the end of this log.
    const bool still =
        quorum.has_majority(replicas::Fitness::away) && !quorum.has_majority(replicas::Fitness::behind);
    if (!still && lenient != nullptr) lenient->insert(group);
    if (still || lenient != nullptr) sources[group] = quorum.holder;
  }
  return sources;
}

Cut::Cut(const module::Context& context, const Hosting& hosting)
    : context_(context),
      hosting_(hosting),
      asker_(context),
      id_(context.executor.env().random_u64()),
      began_(context.executor.now()) {}

// A client may know only some of the members at first.
rt::Task<Result<>> Cut::open(rt::Cx& cx) {
  const std::vector<NodeId> known = asker_.members();
  std::set<NodeId> asked, answering;
  std::set<NodeId> next(known.begin(), known.end());
  next.insert(joined_.begin(), joined_.end());
  while (!next.empty()) {
    asked.insert(next.begin(), next.end());
    joined_.insert(next.begin(), next.end());
    ASPEN_CO_TRY(auto replies,
                 co_await asker_.ask_all(cx, std::exchange(next, {}), step(Step::keep), kKeepTime));
    for (auto& [node, reply] : replies) {
      const Result<Members> members = expect<Members>(std::move(reply));
      const Code code = members ? Code::OK : members.error().code;
      if (code == Code::OVERLOADED) co_return std::unexpected(members.error());
      outdated_ |= code == Code::UNSUPPORTED;
      if (!members) continue;
      answering.insert(node);
      for (const MemberAddress& member : members->members) {
        if (!asked.contains(member.node) && next.insert(member.node).second)
          hosting_.node.router().learn(member.node, member.address);
      }
    }
  }
  answering_ = std::move(answering);
  co_return Result<>();
}

rt::Task<Result<>> Cut::keep(rt::Cx& cx) {
  for (;;) {
    ASPEN_CO_CHECK(co_await cx.sleep(kSessionTime / 10));
    (void)co_await open(cx);
  }
}

rt::Task<Result<>> Cut::hold(rt::Cx& cx) {
  captures_.clear();
  sources_.clear();
  holding_.clear();
  ASPEN_CO_TRY(const auto replies, co_await asker_.ask_all(cx, answering_, step(Step::hold), kReleaseTime));
  for (const auto& [node, reply] : replies) {
    if (reply) holding_.insert(node);
  }
  co_return Result<>();
}

rt::Task<Result<>> Cut::release(rt::Cx& cx) {
  ASPEN_CO_TRY(auto replies, co_await asker_.ask_all(cx, holding_, step(Step::release), kReleaseTime));
  for (auto& [node, reply] : replies) {
    if (Result<Captured> captured = expect<Captured>(std::move(reply)))
      captures_[node] = *std::move(captured);
  }
  sources_ = choose_captures(captures_);
  std::map<uint64_t, std::string> needed;
  for (const auto& [node, captured] : captures_) {
    for (const Part& part : captured.parts) {
      if (!part.config.empty()) needed[part.group] = fmt::format("group {}", part.group);
    }
  }
  missing_.clear();
  const Result<Listed> listed = expect<Listed>(co_await asker_.ask_any(cx, step(Step::list), kReleaseTime));
  if (!listed) missing_.push_back(fmt::format("the list of logs and groups ({})", listed.error().message));
  for (const module::BackedGroup& group : listed.value_or(Listed()).groups) needed[group.id] = group.title;
  for (const auto& [group, title] : needed) {
    if (!sources_.contains(group) && !leaves_out(title)) missing_.push_back(title);
  }
  co_return cx.checkpoint();
}

rt::Task<Result<>> Cut::close(rt::Cx& cx) {
  ASPEN_CO_CHECK(co_await asker_.ask_all(cx, answering_, step(Step::end), kKeepTime));
  co_return Result<>();
}

bool Cut::settle_for_less() {
  std::set<uint64_t> doubtful;
  sources_ = choose_captures(captures_, &doubtful);
  return !doubtful.empty();
}

std::vector<uint64_t> Cut::captured() const {
  const auto groups = std::views::keys(sources_);
  return {groups.begin(), groups.end()};
}

rt::Task<Result<>> Cut::copy(rt::Cx& cx, uint64_t group, Sink sink) {
  const NodeId node = sources_.at(group);
  std::optional<TimeNs> failing_since;
  for (Fetch fetch{id_, group};;) {
    Result<Record> record = expect<Record>(co_await asker_.ask(cx, node, fetch, kFetchTime));
    if (record && ASPEN_BUGGIFY("copies-record-lost"))
      record = fail(Code::CONNECTION_LOST, "the reply was lost");
    if (record && record->bytes.empty()) co_return Result<>();
    if (record) {
      ASPEN_CO_CHECK(co_await sink(cx, std::move(record->bytes)));
      ++fetch.number;
      failing_since.reset();
      continue;
    }
    const Error& error = record.error();
    if (!is_transient(error) || cx.cancelled()) co_return std::unexpected(error);
    if (!failing_since) failing_since = cx.now();
    if (error.code == Code::SESSION_EXPIRED || cx.now() - *failing_since >= kFetchPatience)
      co_return fail(Code::UNAVAILABLE, "{}; make the backup again", error.message);
    ASPEN_CO_CHECK(co_await cx.sleep(kFetchPause));
  }
}

}  // namespace aspen::copies
