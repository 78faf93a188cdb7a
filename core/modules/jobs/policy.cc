#include "core/modules/jobs/policy.h"

#include "core/base/defaults_gen.h"
#include "core/base/json_field.h"
#include "core/module/access.h"

namespace aspen::jobs {

Result<> check_duration(const char* what, DurationNs duration) {
  if (duration >= 0 && duration <= board::kDurationMax) return {};
  return fail(Code::INVALID_ARGUMENT, "the {} is {} s; it must be 0 to 3650 days", what, duration / kSecond);
}

Result<> check_tags(const std::vector<std::string>& tags, size_t count_max) {
  if (tags.size() > count_max)
    return fail(Code::LIMIT_EXCEEDED, "there are {} tags; at most {}", tags.size(), count_max);
  for (const std::string& tag : tags) ASPEN_CHECK(module::check_name("tag", tag));
  return {};
}

Result<> check_payload(size_t bytes) {
  if (bytes <= board::kPayloadBytesMax) return {};
  return fail(Code::LIMIT_EXCEEDED,
              "the payload is {} bytes; at most {} in one call; submit a blob's digest instead", bytes,
              board::kPayloadBytesMax);
}

Result<> check_readable(const char* what, BytesView data, bool json) {
  return json ? check_json_depth(what, data) : Result<>();
}

bool keeps_failures_briefly(Defaults release) {
  return std::string_view(release.value(defaults::kFailedJobs)) == "day";
}

Result<board::Policy> check_policy(const HookOptions& options, Defaults release) {
  if (options.priority < -board::kPriorityMax || options.priority > board::kPriorityMax) {
    return fail(Code::INVALID_ARGUMENT, "the priority is {}; it must be -{} to {}", options.priority,
                board::kPriorityMax, board::kPriorityMax);
  }
  ASPEN_CHECK(check_tags(options.tags, board::kTagsMax));
  ASPEN_CHECK(check_duration("back-off", options.backoff));
  ASPEN_CHECK(check_duration("attempt's timeout", options.attempt_timeout));
  ASPEN_CHECK(check_duration("retention", options.retention));
  board::Policy policy{static_cast<uint32_t>(options.priority + board::kPriorityMax),
                       {options.tags.begin(), options.tags.end()},
                       options.attempts_max != 0 ? options.attempts_max : board::kAttemptsDefault,
                       options.backoff != 0 ? options.backoff : board::kBackoffDefault,
                       options.attempt_timeout,
                       options.retention != 0 ? options.retention : board::kRetentionDefault};
  if (options.attempts_max != 0 && !policy.states_attempts())
    policy.backoff = std::min(policy.backoff + 1, board::kDurationMax - 1);
  if ((options.retention != 0 || keeps_failures_briefly(release)) && !policy.states_retention())
    ++policy.retention;
  return policy;
}

Result<> require_confinement(board::Policy& policy) {
  if (policy.tags.size() >= board::kTagsMax)
    return fail(Code::LIMIT_EXCEEDED, "a job with rights has at most {} tags", board::kTagsMax - 1);
  policy.tags.emplace(board::kRightsTag);
  return {};
}

Result<std::optional<board::Rights>> choose_rights(std::optional<board::Rights> stated, board::Policy& policy,
                                                   const module::Context& context) {
  const crypto::Membership& own = context.identity.membership;
  if (!stated) return module::inherited_rights(own);
  // The leader checks this too, but its refusal would fail the other operations of the same batch.
  ASPEN_CHECK(module::require_rights(own, *stated, store_name(context), "submitter's"));
  ASPEN_CHECK(require_confinement(policy));
  return stated;
}

std::string store_name(const module::Context& context) {
  return context.named != nullptr ? context.named->name : "";
}

}  // namespace aspen::jobs
