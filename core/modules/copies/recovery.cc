#include "core/modules/copies/recovery.h"

#include "core/base/log.h"

namespace aspen::copies {
namespace {

constexpr DurationNs kRecoveryTime = 15 * kSecond;
constexpr DurationNs kRecoveryPoll = 10 * kMillisecond;

rt::Task<Result<Recovery>> recover_here(rt::Cx& cx, const Hosting& hosting, replicas::Kind& kind,
                                        const replicas::Object& object) {
  const std::string title = kind.title_of(object.entry);
  const Result<replicas::RecoveryPlan> plan = replicas::plan_recovery(*object.census, object.entry);
  if (!plan) co_return fail(plan.error().code, "{} {}", title, plan.error().message);
  const std::string source = plan->source.short_string();
  if (plan->source != hosting.self().node)
    co_return fail(Code::NOT_LEADER, "the newest replica of {} is on {}, which may need an upgrade", title,
                   source);
  const auto core = [&]() -> const raft::Core* {
    const node::Group* group = hosting.groups().find(object.entry.group);
    return group != nullptr && !group->driver().failure() ? &group->driver().core() : nullptr;
  };
  Recovery outcome{plan->source, 0, core() != nullptr ? core()->log().last_time() : 0, plan->survivors,
                   plan->voters};
  ASPEN_CO_CHECK(co_await kind.recover(cx, hosting.groups(), object.entry, plan->term));
  for (const TimeNs until = cx.after(kRecoveryTime);
       core() == nullptr || !core()->reigns() || core()->term() < plan->term;) {
    if (cx.now() >= until) {
      co_return std::unexpected(
          Error(Code::IO, Applied::MAYBE,
                fmt::format("{} has not started yet; see `aspen health`, and the log of member {}", title,
                            source)));
    }
    ASPEN_CO_CHECK(co_await cx.sleep(kRecoveryPoll));
  }
  outcome.warning = fmt::format("{} is recovered from member {}; {}", title, source,
                                kind.describe_gap(object.entry, outcome));
  log(LogLevel::warn, "{}", outcome.warning);
  co_return outcome;
}

}  // namespace

rt::Task<Result<Recovery>> recover_object(rt::Cx& cx, const Hosting& hosting, const Survey& survey,
                                          std::string noun, std::string name) {
  for (const auto& [kind, objects] : survey.kinds) {
    for (const replicas::Object& object : objects) {
      if (kind->noun == noun && object.entry.name == name && kind->owns(object.entry.group))
        co_return co_await recover_here(cx, hosting, *kind, object);
    }
  }
  co_return fail(Code::NOT_FOUND, "there is no {}", module::object_title(noun, name));
}

}  // namespace aspen::copies
