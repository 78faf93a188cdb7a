#include "core/modules/eventlog/admission.h"

#include "core/base/mutant.h"
#include "core/module/steps/step.h"
#include "core/modules/eventlog/host.h"

namespace aspen::eventlog {

Result<Admission::Names> Admission::begin_creating(const crypto::Membership& who, std::string name) {
  std::erase_if(creating_, [](const auto& one) { return one.second.expired(); });
  const size_t held =
      std::ranges::count_if(creating_, [&](const auto& one) { return one.first == who.share; });
  ASPEN_CHECK(check_share(who.share, {held, creating_.size(), kCreatingMax}, "logs being created",
                          Code::UNAVAILABLE));
  // Copies, so that a later creation does not keep an earlier one counted.
  Names names;
  for (const auto& one : creating_) names.push_back(std::make_shared<const std::string>(*one.second.lock()));
  creating_.emplace_back(who.share, names.emplace_back(std::make_shared<const std::string>(std::move(name))));
  return names;
}

bool Admission::surely_fits(const crypto::Membership& who, uint64_t revision, size_t creating) const {
  const module::Mirror& mirror = host_.catalog.mirror();
  const size_t most = host_.hosting.allow_all_logs(false) ? logs_max() : kLogsOfVersion3Max;
  const uint64_t unknown = revision - std::min(revision, mirror.revision()) + creating;
  const uint64_t used = mirror.rows().size() + unknown;
  if (used >= most) return false;
  const auto fits = [&](size_t held) {
    return check_share(who.share, {held, used, most}, "event logs", Code::LIMIT_EXCEEDED).has_value();
  };
  if (fits(used)) return true;
  const std::vector<Bytes> own = who.share_prefixes(crypto::Permission::log_write);
  const auto is_own = [&](const auto& row) { return under_any(own, BytesView(row.first).substr(1)); };
  return fits(unknown + std::ranges::count_if(mirror.rows(), is_own));
}

rt::Task<Result<>> Admission::check_new_log(rt::Cx& cx, const crypto::Membership& who,
                                            const Names& creating) {
  const std::string& name = *creating.back();
  ASPEN_CO_TRY(const kv::GetReply found, co_await host_.context.store->get(cx, {host_.catalog.key_of(name)}));
  if (found.record || surely_fits(who, found.revision, creating.size())) co_return Result<>();
  ASPEN_CO_TRY(const kv::RangeReply all, co_await module::read_span(cx, *host_.context.store, all_logs()));
  std::set<std::string_view> names;
  for (const kv::KeyRecord& row : all.entries) names.insert(names.end(), BytesView(row.key).substr(1));
  if (names.contains(name)) co_return Result<>();
  const std::vector<Bytes> own = who.share_prefixes(crypto::Permission::log_write);
  const auto check = [&](size_t most) -> Result<> {
    if (names.size() >= most) {
      return fail(Code::LIMIT_EXCEEDED,
                  "cannot create {}: the network has {} logs, its limit; delete one, or raise logs in the "
                  "members' ASPEN_LIMITS",
                  title(name), most);
    }
    const size_t held =
        std::ranges::count_if(names, [&](std::string_view one) { return under_any(own, one); });
    return check_share(who.share, {held, names.size(), most},
                       "event logs (logs in the members' ASPEN_LIMITS)", Code::LIMIT_EXCEEDED);
  };
  size_t most = kLogsOfVersion3Max;
  const Result<> few = check(most);
  // The cluster version is not raised before that is needed, because there is no way back.
  if (const Result<> allowed = host_.hosting.allow_all_logs(!few)) {
    most = logs_max();
    ASPEN_CO_CHECK(check(most));
  } else if (!few) {
    if (allowed.error().code == Code::UNAVAILABLE) co_return allowed;
    co_return fail(Code::LIMIT_EXCEEDED, "{}; or upgrade all members, for up to {} logs", few.error().message,
                   logs_max());
  }
  for (const auto& one : creating) {
    if (*one != name) names.insert(*one);
  }
  if (check(most)) co_return Result<>();
  co_return fail(Code::UNAVAILABLE, "too many logs are being created at once");
}

Result<> Admission::check_append(const crypto::Membership& who, Replica& log, uint64_t bytes) {
  const std::string& name = log.listing().name;
  const auto in_memory = [](const Replica& one) { return !one.listing().durable; };
  if (in_memory(log)) {
    const std::vector<Bytes> own = who.share_prefixes(crypto::Permission::log_write);
    ShareUse use{.used = bytes, .capacity = kMemoryBytesMax};
    for (const auto& [other, replica] : host_.by_name()) {
      const uint64_t size = in_memory(as_log(*replica)) ? as_log(*replica).size() : 0;
      use.used += size;
      use.held += under_any(own, other) ? size : 0;
    }
    ASPEN_CHECK(check_share(who.share, use, "the bytes of logs in memory", Code::LIMIT_EXCEEDED));
  }
  for (const kv::Quota& quota : host_.hosting.quotas_over(name)) {
    uint64_t more = bytes + log.size() - stored_size(name);  // modulo 2^64
    for (auto it = host_.by_name().lower_bound(quota.prefix);
         it != host_.by_name().end() && it->first.starts_with(quota.prefix); ++it) {
      Replica& other = as_log(*it->second);
      if (&other != &log && other.end_as_leader())
        more += other.size() - std::min(other.size(), other.reported_size.value_or(stored_size(it->first)));
    }
    kv::Quota now = quota;
    now.bytes += more - bytes;
    if (!ASPEN_MUTANT("eventlog-ignores-quota")) ASPEN_CHECK(now.check_bytes(static_cast<int64_t>(bytes)));
  }
  return {};
}

uint64_t Admission::stored_size(const std::string& name) const {
  const Bytes row = host_.hosting.local_row(size_key(name));
  return row.size() == sizeof(uint64_t) ? coord::from_sortable(row) : 0;
}

rt::Task<Result<>> Admission::report_size(rt::Cx& cx, Replica& log) {
  const replicas::Entry& row = log.listing();
  const uint64_t size = log.size();
  const uint64_t stored = stored_size(row.name);
  // Without a quota nothing is written, except that a stale size is reset once.
  const uint64_t wanted = host_.hosting.quotas_over(row.name).empty() ? 0 : size;
  log.reported_size = wanted;
  if (wanted == stored) co_return Result<>();
  // The quotas lack the growth until this member's copy of the store has the write.
  log.reported_size.reset();
  const Bytes entry_key = module::system_key(module::Area::event_log, row.name);
  kv::Transaction change{.compares = {kv::mod_revision_is(entry_key, row.revision)},
                         .then = {{.key = size_key(row.name), .value = coord::sortable(wanted)}}};
  ASPEN_CO_CHECK(co_await host_.context.store->write(cx, std::move(change)));
  if (stored_size(log.listing().name) == wanted) log.reported_size = wanted;
  co_return Result<>();
}

void charge_log(BytesView key, BytesView /*value*/, std::vector<kv::Charge>& charges) {
  charges.push_back({{Bytes(key.substr(1))}, kv::UseKind::logs, kOverheadBytes, 1, kv::Refusal::at_limit});
}

void charge_log_size(BytesView key, BytesView value, std::vector<kv::Charge>& charges) {
  const uint64_t size = value.size() == sizeof(uint64_t) ? coord::from_sortable(value) : 0;
  charges.push_back(
      {{Bytes(key.substr(1))}, kv::UseKind::logs, std::min(size, kUnlimited), 0, kv::Refusal::never});
}

}  // namespace aspen::eventlog
