#include "core/modules/jobs/runs/commands.h"

#include <nlohmann/json.hpp>

#include "core/base/crc32c.h"
#include "core/base/hash.h"
#include "core/base/utf8.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/flow_rows.h"
#include "core/modules/jobs/limits.h"
#include "core/modules/jobs/policy.h"

namespace aspen::jobs {
namespace {

// Adds up a checksum of each scalar with its path, so that the order of an object's members does not count.
class JsonDigest final : public nlohmann::json::json_sax_t {
 public:
  uint64_t sum() const { return sum_; }

  bool null() override { return add("n"); }
  bool boolean(bool value) override { return add(value ? "t" : "f"); }
  bool number_integer(number_integer_t value) override { return add(fmt::format("{}", value)); }
  bool number_unsigned(number_unsigned_t value) override { return add(fmt::format("{}", value)); }
  bool number_float(number_float_t value, const string_t& /*text*/) override {
    return add(fmt::format("{}", value));
  }
  bool string(string_t& value) override { return add('"' + value); }
  bool binary(binary_t& /*value*/) override { return false; }
  bool start_object(size_t /*size*/) override { return descend("{"); }
  bool start_array(size_t /*size*/) override { return descend("["); }
  bool end_object() override { return ascend(); }
  bool end_array() override { return ascend(); }
  bool key(string_t& name) override {
    levels_.back().member = crc32c(name);
    return true;
  }
  bool parse_error(size_t /*at*/, const std::string& /*token*/,
                   const nlohmann::json::exception& /*why*/) override {
    return false;
  }

 private:
  struct Level {
    uint32_t path = 0;
    uint32_t member = 0;  // its name's checksum, or its index
  };

  uint32_t visit(std::string_view token) {
    Level& level = levels_.back();
    const uint32_t mark = crc32c(fmt::format("{} {} {}", level.path, level.member++, token));
    sum_ += uint64_t{mark} * mark;
    return mark;
  }
  bool add(std::string_view token) {
    visit(token);
    return true;
  }
  bool descend(std::string_view token) {
    levels_.push_back({visit(token)});
    return true;
  }
  bool ascend() {
    levels_.pop_back();
    return true;
  }

  std::vector<Level> levels_{Level()};
  uint64_t sum_ = 0;
};

Result<> check_step_name(std::string_view name) {
  if (!name.empty() && name.size() <= board::kLabelBytesMax) return {};
  return fail(Code::INVALID_ARGUMENT, "the step name {} must have 1 to {} bytes",
              quoted(name, board::kLabelBytesMax), board::kLabelBytesMax);
}

Result<> check_size(const char* what, size_t bytes, size_t bytes_max) {
  if (bytes <= bytes_max) return {};
  return fail(Code::LIMIT_EXCEEDED, "{} is {} bytes; at most {}; pass a blob's digest instead", what, bytes,
              bytes_max);
}

}  // namespace

uint32_t Command::tries() const {
  if (kind != CommandKind::step || !options) return 0;
  return options->attempts_max != 0 ? options->attempts_max : board::kAttemptsDefault;
}

DurationNs Command::timeout() const {
  const DurationNs own = options ? options->attempt_timeout : 0;
  return own != 0 && duration != 0 ? std::min(own, duration) : std::max(own, duration);
}

std::string Command::key_name() const {
  switch (kind) {
    case CommandKind::sleep:
      return std::string(board::kSleepName);
    case CommandKind::deadline:
      return std::string(board::kDeadlineName);
    case CommandKind::wait:
      return board::marked(board::kSignalName, name);
    case CommandKind::start:
    case CommandKind::child:
      return board::marked(board::kChildName, name);
    case CommandKind::join:
      return board::marked(board::kJoinName, name);
    case CommandKind::call:
      return fmt::format("{}{}/{} {}", board::kCallName, target, id, name);
    case CommandKind::send:
      return board::marked(board::kSendName, name);
    case CommandKind::defer:
      return board::marked(board::kDeferName, name);
    case CommandKind::version:
      return board::marked(board::kVersionMark, name);
    case CommandKind::continue_as_new:
      return std::string(board::kContinueName);
    case CommandKind::close_signals:
      return std::string(board::kCloseName);
    default:
      return name;
  }
}

Result<> Command::settle_rights(const crypto::Membership& ticket, std::string_view store) {
  const std::optional<board::Rights> rights = options ? stated_rights(*options) : std::nullopt;
  if (!rights) return {};
  ASPEN_TRY(board::Policy policy, check_policy(*options));
  ASPEN_CHECK(require_confinement(policy));
  ASPEN_CHECK(module::require_rights(ticket, *rights, store, "workflow's worker's"));
  ASPEN_TRY(const crypto::AllowList allow, module::allow_in_store(rights->allow, store));
  options->allow.clear();
  std::ranges::transform(allow, std::back_inserter(options->allow), crypto::format_allow);
  return {};
}

board::StartChild Command::child(Value payload) const {
  const HookOptions given = options.value_or(HookOptions());
  board::StartChild start{name, std::move(payload), check_policy(given).value_or(board::Policy())};
  if (std::optional<board::Rights> rights = stated_rights(given)) {
    start.policy.tags.emplace(board::kRightsTag);
    start.rights.emplace(*std::move(rights));
  }
  return start;
}

Result<> Command::check(const crypto::Membership& ticket) const {
  if (options) ASPEN_CHECK(check_policy(*options));
  ASPEN_CHECK(check_readable("the value", value.data, value.json));
  if (kind != CommandKind::sleep && kind != CommandKind::deadline)
    ASPEN_CHECK(check_duration("timeout", duration));
  switch (kind) {
    case CommandKind::sleep:
    case CommandKind::deadline:
      if (duration <= board::kDurationMax) return {};
      return fail(Code::INVALID_ARGUMENT, "a workflow sleeps for at most 3650 days");
    case CommandKind::wait:
      return module::check_name("signal name", name);
    case CommandKind::start:
    case CommandKind::child:
      ASPEN_CHECK(module::check_name("job kind", name));
      ASPEN_CHECK(ticket.require(crypto::Permission::job, name));
      return check_payload(value.data.size());
    case CommandKind::join:
      ASPEN_CHECK(board::JobRef::parse(name));
      return {};
    case CommandKind::send: {
      ASPEN_TRY(const board::JobRef job, board::JobRef::parse(target));
      ASPEN_CHECK(ticket.require(crypto::Permission::job, job.kind));
      ASPEN_CHECK(module::check_name("signal name", name));
      return check_size("the signal's value", value.data.size(), board::kInlineResultBytesMax);
    }
    case CommandKind::set:
      ASPEN_CHECK(module::check_name("value name", name));
      return check_size("the published value", value.data.size(), board::kInlineResultBytesMax);
    case CommandKind::continue_as_new:
      return check_size("the new run's payload", value.data.size(), board::kContinuedBytesMax);
    case CommandKind::call:
    case CommandKind::close_signals:
      return {};
    default:
      return check_step_name(name);
  }
}

std::string RunIdentity::key_of(std::string_view scope, std::string_view key) const {
  const Hash whole = hash("aspen step", {job, coord::sortable(static_cast<uint64_t>(submitted)),
                                         coord::sortable(first_attempt), scope, key});
  const BytesView bytes = hash_view(whole);
  return fmt::format("{:016x}{:016x}", coord::from_sortable(bytes),
                     coord::from_sortable(bytes.substr(sizeof(uint64_t))));
}

std::string changed_code(std::string_view problem) {
  return fmt::format(
      "{}; deploy code that has the recorded steps, as with flow.version or flow.renamed. If unchanged code "
      "loops over a set or a map, finish this run on a worker without strict",
      problem);
}

std::string stray_problem(std::string_view what) {
  return fmt::format(
      "{} after waiting for something that is not the flow's, beside another branch; move that wait into a "
      "step",
      what);
}

std::string branch_failure(std::string_view error) {
  return fmt::format("a branch has failed, and nothing has awaited it: {}",
                     board::cut_text(error, kPauseErrorBytesMax));
}

std::string digest_of(const Value& value) {
  JsonDigest digest;
  const bool parsed = value.json && nlohmann::json::sax_parse(value.data, &digest);
  return fmt::format("{:x}", parsed ? digest.sum() : crc32c(value.data));
}

}  // namespace aspen::jobs
