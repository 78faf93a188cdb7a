#include "core/kv_service/data_member.h"

#include "core/base/log.h"
#include "core/group/kept_file.h"
#include "core/module/mirror.h"
#include "core/module/tasks.h"

namespace aspen::node {
namespace {

constexpr const char* kRosterFile = "roster";
constexpr DurationNs kRosterPeriod = kSecond;
constexpr DurationNs kRosterPause = 100 * kMillisecond;  // at least, between two requests
constexpr DurationNs kRosterTime = 2 * kSecond;
constexpr DurationNs kRestartPatience = kSecond;

}  // namespace

Result<std::unique_ptr<DataMember>> DataMember::open(const Ground& ground, std::string address,
                                                     std::function<void(const raft::Config&)> on_roster) {
  std::unique_ptr<DataMember> member(new DataMember(ground, std::move(address), std::move(on_roster)));
  const raft::PeerId fresh = fresh_peer(ground.platform.executor().env());
  ASPEN_TRY(const raft::LogStore marker, raft::LogStore::open(ground.logs.writer(), kStoreGroup, fresh));
  member->incarnation_ = marker.peer();
  ASPEN_TRY(member->folder_, ground.home.open_files(kDataMemberFolder));
  // A damaged roster is fetched again.
  const Result<Bytes> saved = member->read_file(kRosterFile);
  if (!saved && saved.error().code != Code::CORRUPT) return std::unexpected(saved.error());
  if (saved) member->roster_ = decode_roster(*saved).value_or(Roster());
  member->saved_ = member->roster_.config;
  return member;
}

rt::Task<Result<>> DataMember::enter(rt::Cx& cx) {
  on_roster_(roster_.config);
  const bool returns = listed();
  if (returns) {
    (void)co_await module::within(cx, kRestartPatience, [this](rt::Cx& task) { return refresh(task); });
    if (failure_) co_return std::unexpected(*failure_);
  }
  // The leader's first answer may come before the change is committed.
  while (!listed()) {
    ASPEN_CO_CHECK(co_await refresh(cx));
    if (!listed()) ASPEN_CO_CHECK(co_await cx.sleep(kRosterPause));
  }
  if (!returns) ASPEN_CO_CHECK(co_await save(cx));
  if (roster_.leader == NodeId()) co_return Result<>();
  (void)co_await module::within(cx, kRestartPatience, [this](rt::Cx& task) { return read_quotas(task); });
  co_return cx.checkpoint();
}

rt::Task<Result<>> DataMember::refresh(rt::Cx& cx) {
  if (failure_) co_return fail(Code::UNAVAILABLE, "this member has stopped: {}", failure_->message);
  Request request{.kind = RequestKind::join,
                  .body = encode(JoinRequest{kStoreGroup, incarnation_, address_, listed(), true}),
                  .version = kv::kClusterVersionDataMembers};
  const Result<Bytes> reply = co_await ground_.router.call(cx, std::move(request));
  if (!reply && reply.error().code == Code::NOT_A_MEMBER) stop(reply.error());
  ASPEN_CO_CHECK(reply);
  ASPEN_CO_TRY(Roster roster, decode_roster(*reply));
  if (roster.commit < roster_.commit) co_return Result<>();  // a later request was answered first
  const bool changed = roster.config != roster_.config;
  roster_ = std::move(roster);
  if (changed) on_roster_(roster_.config);
  co_return Result<>();
}

rt::Task<Result<>> DataMember::save(rt::Cx& cx) {
  if (roster_.config == saved_) co_return Result<>();
  const Roster roster{.commit = roster_.commit, .version = roster_.version, .config = roster_.config};
  ASPEN_CO_CHECK(co_await write_file(cx, kRosterFile, encode(roster)));
  saved_ = roster.config;
  co_return Result<>();
}

rt::Task<Result<>> DataMember::keep(rt::Cx& cx) {
  const auto update = [this](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_CHECK(co_await refresh(task));
    if (!quotas_ || quotas_->revision < roster_.commit) ASPEN_CO_CHECK(co_await read_quotas(task));
    co_return Result<>();
  };
  while (!failure_) {
    for (const raft::Member& member : roster_.config.members) {
      if (member.peer != incarnation_) (void)ground_.endpoint.connect(member.node, member.address);
    }
    ASPEN_CO_CHECK(co_await cx.sleep(kRosterPause));
    ASPEN_CO_CHECK(co_await module::wait_until(cx, stranger_, next_multiple(cx.now(), kRosterPeriod)));
    if (!co_await module::within(cx, kRosterTime, update)) roster_.leader = {};
    if (const Result<> saved = co_await save(cx); !saved)
      log(LogLevel::debug, "the list of members is saved later: {}", saved.error().to_string());
  }
  co_return Result<>();
}

void DataMember::on_connected(const net::Connection& connection) {
  if (connection.version(kRaft) && roster_.config.find(connection.peer()) == nullptr) stranger_.notify_one();
}

void DataMember::stop(const Error& why) {
  if (failure_) return;
  failure_ = why;
  log(why.code == Code::NOT_A_MEMBER ? LogLevel::info : LogLevel::error, "this member has stopped: {}",
      why.to_string());
}

// A quota counts the logs' reported sizes, which a log's leader replaces by what it knows. So the two must
// be of one revision.
rt::Task<Result<>> DataMember::read_quotas(rt::Cx& cx) {
  ASPEN_CO_TRY(QuotaList list, co_await ground_.router.quotas(cx));
  std::map<Bytes, Bytes> use;
  const module::Span span = module::Span::prefix(module::Area::log_use, {});
  kv::RangeRequest rest{.start = span.start, .end = span.end, .revision = list.revision};
  for (bool more = !quotas_ || !list.quotas.empty() || !log_use_.empty(); more;) {
    ASPEN_CO_TRY(kv::RangeReply page, co_await ground_.router.range(cx, rest, {}, kv::Keyspace::system));
    for (kv::KeyRecord& row : page.entries) {
      if (row.record.value.find_first_not_of('\0') != Bytes::npos) use[row.key] = std::move(row.record.value);
    }
    more = page.more;
    rest.start = std::move(page.continuation);
  }
  quotas_ = std::move(list);
  log_use_ = std::move(use);
  co_return Result<>();
}

std::vector<kv::Quota> DataMember::quotas_over(BytesView name) const {
  std::vector<kv::Quota> over;
  if (!quotas_) return over;
  for (const kv::Quota& quota : quotas_->quotas) {
    if (name.starts_with(quota.prefix) && quota.other && quota.bytes_max != 0 && !quota.counting())
      over.push_back(quota);
  }
  return over;
}

Bytes DataMember::log_use(const Bytes& key) const {
  const auto row = log_use_.find(key);
  return row != log_use_.end() ? row->second : Bytes();
}

Result<Bytes> DataMember::read_file(const std::string& name) {
  return read_kept_file(*folder_, name);
}

rt::Task<Result<>> DataMember::write_file(rt::Cx& cx, std::string name, Bytes content) {
  co_return co_await background_->run(cx, [&] { return write_kept_file(*folder_, name, content); });
}

}  // namespace aspen::node
