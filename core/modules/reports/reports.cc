#include "core/modules/reports/reports.h"

#include "core/base/reason.h"
#include "core/crypto/store_name.h"
#include "core/module/access.h"
#include "core/module/system_store.h"
#include "core/module/tasks.h"
#include "core/module/usage.h"
#include "core/modules/revocation/expiry.h"

namespace aspen::reports {
namespace {

constexpr uint32_t kPageRows = 1000;
constexpr const char* kHoldSuffix = "/blobs";

Bytes key_of(std::string_view name) {
  return module::system_key(module::Area::report, name);
}

WallNs expiry_of(const Report& report) {
  return std::min(report.expires_ms, INT64_MAX / kMillisecond) * kMillisecond;
}

// Work that has never succeeded is as late as its first attempt is old. 0 if neither is known.
int64_t success_time_ms(const Report& report) {
  return report.succeeded_ms == 0 && report.period > 0 ? report.keeps_since_ms : report.succeeded_ms;
}

DurationNs success_age(const Report& report, WallNs now) {
  return now - (std::clamp<int64_t>(success_time_ms(report), 0, now / kMillisecond) * kMillisecond);
}

// Whether it keeps outside objects, and doctor could advise retiring it.
bool holds_and_warns(const Report& report) {
  return report.keeps_since_ms > 0 &&
         (report.succeeded_ms != 0 || report.period != 0 || report.expires_ms != 0 ||
          !report.problem.empty() || !report.server.empty());
}

// A leader of an earlier release does not know the area.
Error explained(const Error& error) {
  if (error.code != Code::PERMISSION_DENIED || !mention_of(Reason::unknown_area, error.message)) return error;
  return {Code::UNSUPPORTED, Applied::NO, "reports need cluster version 5; upgrade all members"};
}

}  // namespace

rt::Task<Result<>> Reports::report(rt::Cx& cx, std::string name, Report report) {
  ASPEN_CO_CHECK(module::check_name("object name", name));
  const crypto::Membership& own = context_.identity.membership;
  const bool is_server = report.serves || served_.contains(name);
  ASPEN_CO_CHECK(own.require(is_server ? crypto::Permission::kv_read : crypto::Permission::kv_write, name));
  if (report.title.empty()) report.title = name;
  if (report.expires_ms < 0) co_return fail(Code::INVALID_ARGUMENT, "the expiry is negative; 0 means never");
  if (report.succeeded_ms < 0 || report.keeps_since_ms < 0)
    co_return fail(Code::INVALID_ARGUMENT, "a time of the report is negative; 0 means none");
  for (const std::string* text : {&report.title, &report.server, &report.problem, &report.remedy}) {
    if (text->size() > kTextBytesMax)
      co_return fail(Code::LIMIT_EXCEEDED, "a text of the report has {} bytes; at most {}", text->size(),
                     kTextBytesMax);
  }
  if (report.serves && !served_.contains(name)) {
    if (served_.size() >= kServedMax)
      co_return fail(Code::LIMIT_EXCEEDED, "this node serves {} objects, its limit; retire some", kServedMax);
    ASPEN_CO_CHECK(mesh_.offer({mesh::OfferKind::reported, name}));
    served_.insert(name);
    ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  }
  if (!report.serves && served_.erase(name) > 0) mesh_.withdraw({mesh::OfferKind::reported, name});
  if (!own.allows(crypto::Permission::kv_write, name)) co_return Result<>();
  const Bytes row = codec::encode(report);
  const Result<kv::GetReply> known = co_await context_.store->get(cx, {key_of(name)});
  if (known && known->record && known->record->value == row) co_return Result<>();
  const Result<kv::WriteReply> written =
      co_await context_.store->write(cx, {.then = {{.key = key_of(name), .value = row}}});
  co_return written ? Result<>() : std::unexpected(explained(written.error()));
}

rt::Task<Result<>> Reports::retire(rt::Cx& cx, std::string name) {
  ASPEN_CO_CHECK(module::check_name("object name", name));
  if (served_.erase(name) > 0) mesh_.withdraw({mesh::OfferKind::reported, name});
  kv::Transaction change{.then = {{.kind = kv::Op::Kind::erase, .key = key_of(name)}}};
  // Kept backups still need their outside objects, so the hold on those becomes a report of its own.
  const Result<kv::GetReply> known = co_await context_.store->get(cx, {key_of(name)});
  if (!known && known.error().code != Code::PERMISSION_DENIED) co_return std::unexpected(known.error());
  const Result<Report> report =
      codec::decode<Report>(known && known->record ? known->record->value : "", "report");
  if (report && holds_and_warns(*report)) {
    const Bytes key = key_of(name + kHoldSuffix);
    ASPEN_CO_TRY(const kv::GetReply hold, co_await context_.store->get(cx, {key}));
    const Report kept{.title = report->title, .keeps_since_ms = report->keeps_since_ms};
    if (!hold.record) change.then.push_back({.key = key, .value = codec::encode(kept)});
  }
  const Result<kv::WriteReply> erased = co_await context_.store->write(cx, change);
  if (!erased) co_return std::unexpected(explained(erased.error()));
  if (erased->results.at(0).existed) co_return Result<>();
  co_return fail(Code::NOT_FOUND, "nothing was reported as {}; `aspen doctor` shows the names", name);
}

rt::Task<Result<>> Reports::visit_all(rt::Cx& cx, bool local, Visit visit) {
  ASPEN_CO_TRY(const std::vector<Bytes> prefixes,
               module::listed_prefixes(context_.identity.membership, crypto::Permission::kv_read));
  module::SystemStore& store = *context_.store;
  for (const Bytes& prefix : prefixes) {
    for (kv::RangeRequest rest{key_of(prefix), prefix_end(key_of(prefix)), kPageRows};
         rest.start < rest.end;) {
      ASPEN_CO_TRY(const kv::RangeReply rows,
                   co_await (local ? store.range_local(cx, rest) : store.range(cx, rest)));
      if (!local && !rows.entries.empty()) ASPEN_CO_CHECK(co_await mesh_.peers(cx));
      for (const kv::KeyRecord& row : rows.entries) {
        if (const Result<Report> report = codec::decode<Report>(row.record.value, "report"))
          visit(row.key.substr(1), *report);
      }
      rest.start = rows.more ? rows.continuation : rest.end;
    }
  }
  co_return Result<>();
}

bool Reports::lacks_server(const std::string& name, const Report& report) const {
  const auto may_serve = [&](const mesh::Peer* peer) {
    return crypto::inside_store(peer->membership, context_.named != nullptr ? context_.named->name : "")
        .allows(crypto::Permission::kv_read, name);
  };
  return !report.server.empty() &&
         std::ranges::none_of(mesh_.providers(mesh::OfferKind::reported, name), may_serve);
}

rt::Task<module::Counters> Reports::measure(rt::Cx& cx, DurationNs patience) {
  module::ObjectGauges gauges("object");
  const Visit add = [&](const std::string& name, const Report& report) {
    if (lacks_server(name, report) || !report.problem.empty()) gauges.add("problem", name, 1);
    if (report.expires_ms != 0) gauges.add("expiry_timestamp_ns", name, expiry_of(report));
    if (success_time_ms(report) != 0)
      gauges.add("since_success_ns", name, success_age(report, cx.env().wall_now()));
    if (report.period != 0) gauges.add("period_ns", name, report.period);
  };
  if (has_replica_)
    (void)co_await module::within(cx, patience, [&](rt::Cx& task) { return visit_all(task, true, add); });
  co_return gauges.read(cx.env().wall_now());
}

rt::Task<std::vector<module::Diagnosis>> Reports::find_problems(rt::Cx& cx, DurationNs patience) {
  module::Diagnosis found{"layers", ""};
  size_t checked = 0, problems = 0;
  const Visit judge = [&](const std::string& name, const Report& report) {
    const auto add = [&](const std::string& detail) {
      if (++problems > kProblemsMax) return;
      found.problems.push_back(
          {false, report.title + ' ' + detail,
           fmt::format("{}{}if it is no longer used, run `aspen health --retire {}{}`", report.remedy,
                       report.remedy.empty() ? "" : "; ", name,
                       context_.named != nullptr ? " --store " + context_.named->name : "")});
    };
    ++checked;
    const WallNs now = cx.env().wall_now();
    if (lacks_server(name, report)) add("has no " + report.server);
    if (!report.problem.empty()) add(report.problem);
    if (success_time_ms(report) != 0 && report.period > 0 && success_age(report, now) / 2 > report.period)
      add(fmt::format("{} {} ago",
                      report.succeeded_ms != 0 ? "last succeeded" : "has never succeeded, and began",
                      revocation::roughly(success_age(report, now))));
    if (revocation::expiry_stage(expiry_of(report), now) > 0)
      add(revocation::expiry_text(expiry_of(report), now));
  };
  Result<> listed;
  if (patience > 0)
    listed =
        co_await module::within(cx, patience, [&](rt::Cx& task) { return visit_all(task, false, judge); });
  if (checked == 0) co_return std::vector<module::Diagnosis>();
  found.summary = fmt::format("{} objects checked, and none has a problem", checked);
  if (problems > kProblemsMax)
    found.problems.push_back(
        {false, fmt::format("layers have {} more problems", problems - kProblemsMax), "fix these first"});
  if (!listed)
    found.problems.push_back(
        {false, fmt::format("only {} objects of layers were checked: {}", checked, listed.error().message),
         "try again"});
  co_return std::vector{std::move(found)};
}

}  // namespace aspen::reports
