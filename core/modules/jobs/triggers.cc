// The part of Jobs that sets, lists and removes schedules and hooks.
#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/rows.h"
#include "core/modules/jobs/hooks.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/policy.h"
#include "core/modules/jobs/time_zone.h"

namespace aspen::jobs {
namespace {

constexpr const char* kMissedNames[] = {"once", "skip", "all"};
constexpr DurationNs kHookStartPoll = 20 * kMillisecond;

Result<board::Cron> cron_in_zone(const std::string& text, const std::string& zone, WallNs from) {
  ASPEN_TRY(board::Cron cron, board::Cron::parse(text));
  ASPEN_TRY(cron.zone, load_time_zone(zone, from / kSecond));
  return cron;
}

Result<> check_hook_access(const crypto::Membership& own) {
  if (own.allows(crypto::Permission::admin, {})) return {};
  return fail(Code::PERMISSION_DENIED,
              "hooks need the permission admin, because members watch on their behalf");
}

module::Belonging belonging_of(module::Area area, BytesView key) {
  if (area != module::Area::job)
    return {area == module::Area::job_hook ? "hook" : "schedule", kind_in(key) + ' ' + name_in(key),
            "stopped"};
  const uint64_t id = coord::from_sortable(key.substr(key.size() - sizeof(uint64_t)));
  return {"job", board::JobRef{kind_in(key), id}.to_string(), "cancelled"};
}

}  // namespace

rt::Task<Result<>> Jobs::set_schedule(rt::Cx& cx, std::string kind, std::string name, Bytes payload,
                                      bool json, ScheduleOptions options) {
  ASPEN_CO_CHECK(module::check_name("schedule name", name));
  ASPEN_CO_CHECK(check_payload(payload.size()));
  ASPEN_CO_CHECK(check_readable("the payload", payload, json));
  ASPEN_CO_CHECK(check_duration("interval", options.every));
  if ((options.every != 0) == !options.cron.empty())
    co_return aspen::fail(Code::INVALID_ARGUMENT, "a schedule needs either an interval or a cron expression");
  if (options.every != 0 && !options.time_zone.empty())
    co_return aspen::fail(Code::INVALID_ARGUMENT, "an interval has no time zone; use a cron expression");
  const auto* missed = std::ranges::find(kMissedNames, options.missed.empty() ? "once" : options.missed);
  if (missed == std::end(kMissedNames)) {
    co_return aspen::fail(Code::INVALID_ARGUMENT, "the rule for missed ticks is {}; use once, skip or all",
                          quoted(options.missed, board::kLabelBytesMax));
  }
  if (!options.overlap.empty() && options.overlap != "allow" && options.overlap != "skip") {
    co_return aspen::fail(Code::INVALID_ARGUMENT, "the rule for overlapping jobs is {}; use allow or skip",
                          quoted(options.overlap, board::kLabelBytesMax));
  }
  board::SetSchedule plan{
      .name = std::move(name),
      .every = options.every,
      .cron_text = options.cron,
      .zone_name = options.every == 0 && options.time_zone.empty() ? "UTC" : options.time_zone,
      .missed = static_cast<board::Missed>(missed - std::begin(kMissedNames)),
      .payload = {std::move(payload), json}};
  ASPEN_CO_TRY(plan.policy, policy_of(options, context_.defaults));
  if (plan.every == 0) {
    ASPEN_CO_TRY(plan.cron, cron_in_zone(options.cron, plan.zone_name, cx.env().wall_now()));
  }
  ASPEN_CO_TRY(std::optional<board::Rights> rights,
               choose_rights(stated_rights(options), plan.policy, context_));
  if (rights) {
    co_return co_await run_alone(
        cx, std::move(kind),
        board::SetScheduleWithRights{std::move(plan), options.overlap == "skip", *std::move(rights)});
  }
  if (options.overlap == "skip")
    co_return co_await run_alone(cx, std::move(kind), board::SetSerialSchedule{std::move(plan)});
  ASPEN_CO_CHECK(co_await run(cx, std::move(kind), std::move(plan)));
  co_return Result<>();
}

rt::Task<Result<>> Jobs::remove_schedule(rt::Cx& cx, std::string kind, std::string name) {
  ASPEN_CO_CHECK(module::check_name("schedule name", name));
  ASPEN_CO_CHECK(co_await run(cx, std::move(kind), board::RemoveSchedule{std::move(name)}));
  co_return Result<>();
}

rt::Task<Result<std::vector<ScheduleInfo>>> Jobs::schedules(rt::Cx& cx, std::string after_kind,
                                                            std::string after_name) {
  const Bytes start = after_kind + '\0' + after_name + '\0';
  ASPEN_CO_TRY(const auto rows, co_await page(cx, module::system_key(module::Area::job_schedule, {}), start));
  std::vector<ScheduleInfo> all;
  for (const kv::KeyRecord& row : rows) {
    ASPEN_CO_TRY(const auto schedule, codec::decode<board::ScheduleRow>(row.record.value, "schedule"));
    const board::SetSchedule& plan = schedule.plan;
    const board::JobRef last{kind_in(row.key), schedule.last_job};
    all.push_back({last.kind, plan.name, plan.every, plan.cron_text, plan.zone_name,
                   kMissedNames[static_cast<size_t>(plan.missed)], schedule.next / kMillisecond,
                   last.id != 0 ? last.to_string() : "", schedule.refused});
  }
  co_return all;
}

rt::Task<Result<std::vector<Tick>>> Jobs::preview(rt::Cx& cx, std::string cron, std::string time_zone,
                                                  int64_t after_ms, uint32_t count) {
  if (count > kPreviewTicksMax)
    co_return aspen::fail(Code::LIMIT_EXCEEDED, "cannot compute {} ticks; at most {}", count,
                          kPreviewTicksMax);
  if (after_ms < 0 || after_ms > kNever / kMillisecond)
    co_return aspen::fail(Code::INVALID_ARGUMENT, "the time {} ms is not between 1970 and 2262", after_ms);
  WallNs time = after_ms != 0 ? after_ms * kMillisecond : cx.env().wall_now();
  ASPEN_CO_TRY(const board::Cron parsed, cron_in_zone(cron, time_zone, time));
  std::vector<Tick> ticks;
  while (ticks.size() < count && (time = parsed.next_after(time)) != 0)
    ticks.push_back({time / kMillisecond});
  co_return ticks;
}

rt::Task<Result<>> Jobs::set_hook(rt::Cx& cx, std::string kind, std::string name, Bytes prefix, bool members,
                                  HookOptions options) {
  ASPEN_CO_CHECK(check_hook_access(context_.identity.membership));
  ASPEN_CO_CHECK(module::check_name("job kind name", kind));
  ASPEN_CO_CHECK(module::check_name("hook name", name));
  if (members && !prefix.empty())
    co_return aspen::fail(Code::INVALID_ARGUMENT, "a hook watches either a prefix or the members");
  if (!prefix.empty()) ASPEN_CO_CHECK(kv::validate_key(prefix));
  ASPEN_CO_TRY(const board::Policy policy, check_policy(options, context_.defaults));
  const Bytes key = hook_key(kind, name);
  for (bool written = false;;) {
    ASPEN_CO_TRY(const kv::GetReply got, co_await context_.store->get(cx, {key}));
    HookRow hook;
    if (got.record) {
      ASPEN_CO_TRY(hook, codec::decode<HookRow>(got.record->value, "hook"));
    }
    const bool same = got.record && hook.prefix == prefix && hook.members == members;
    if (written) {
      // Changes count from when the leader has recorded the members.
      if (!same || !members || !hook.known_members.empty()) co_return Result<>();
      ASPEN_CO_CHECK(co_await cx.sleep(kHookStartPoll));
      continue;
    }
    ASPEN_CO_TRY(const std::vector<HookInfo> all, co_await hooks(cx));
    if (!got.record && all.size() >= kHooksMax)
      co_return aspen::fail(Code::LIMIT_EXCEEDED, "the cluster has {} hooks; remove some", kHooksMax);
    if (!same) hook = {.prefix = prefix, .members = members, .revision = got.revision + 1};
    hook.policy = policy;
    hook.rights.reset();
    if (auto rights = module::inherited_rights(context_.identity.membership)) hook.rights.emplace(*rights);
    kv::Transaction change{{kv::mod_revision_is(key, got.record ? got.record->mod_revision : 0)},
                           {{.key = key, .value = codec::encode(hook)}}};
    ASPEN_CO_TRY(const kv::WriteReply reply, co_await context_.store->write(cx, std::move(change)));
    written = reply.succeeded;
  }
}

rt::Task<Result<>> Jobs::remove_hook(rt::Cx& cx, std::string kind, std::string name) {
  ASPEN_CO_CHECK(check_hook_access(context_.identity.membership));
  const Bytes key = hook_key(kind, name);
  kv::Transaction removal{{kv::key_present(key)}, {{.kind = kv::Op::Kind::erase, .key = key}}};
  ASPEN_CO_TRY(const kv::WriteReply reply, co_await context_.store->write(cx, std::move(removal)));
  if (reply.succeeded) co_return Result<>();
  co_return aspen::fail(Code::NOT_FOUND, "job kind {} has no hook {}", quoted(kind, board::kLabelBytesMax),
                        quoted(name, board::kLabelBytesMax));
}

rt::Task<Result<std::vector<HookInfo>>> Jobs::hooks(rt::Cx& cx) {
  ASPEN_CO_CHECK(check_hook_access(context_.identity.membership));
  std::vector<HookInfo> all;
  ASPEN_CO_TRY(const kv::RangeReply rows, co_await module::read_span(cx, *context_.store, all_hooks()));
  for (const auto& [key, row] : rows.entries) {
    ASPEN_CO_TRY(HookRow hook, codec::decode<HookRow>(row.value, "hook"));
    all.push_back({kind_in(key), name_in(key), hook.members, std::move(hook.prefix)});
  }
  co_return all;
}

// Jobs come last, because they may be many.
rt::Task<Result<std::vector<module::Belonging>>> Jobs::made_by(rt::Cx& cx, std::string ticket_id,
                                                               size_t count_max) {
  std::vector<module::Belonging> all;
  for (const module::Area area : {module::Area::job_schedule, module::Area::job_hook, module::Area::job}) {
    const Bytes first = module::author_key(module::system_key(area, {}));
    for (kv::RangeRequest rest{first, prefix_end(first)}; all.size() < count_max && rest.start < rest.end;) {
      ASPEN_CO_TRY(const kv::RangeReply page, co_await context_.store->range(cx, rest));
      for (const kv::KeyRecord& row : page.entries) {
        ASPEN_CO_TRY(const auto author, codec::decode<module::AuthorRow>(row.record.value, "author"));
        if (all.size() < count_max && std::ranges::count(author.tickets, ticket_id) > 0)
          all.push_back(belonging_of(area, BytesView(row.key).substr(1)));
      }
      rest.start = page.more ? page.continuation : rest.end;
    }
  }
  co_return all;
}

}  // namespace aspen::jobs
