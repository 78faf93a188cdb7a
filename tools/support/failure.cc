#include "tools/support/failure.h"

#include <algorithm>
#include <cstdio>
#include <nlohmann/json.hpp>
#include <ranges>

#include "core/base/redact.h"
#include "tools/support/bytes_text.h"
#include "tools/support/output.h"

namespace aspen::tools {
namespace {

// What usually helps, by code. Empty: the message says it all.
std::string usual_hint(const Failure& failure) {
  // It was answered all the time.
  const bool refused = failure.message.find("OVERLOADED: ") != std::string::npos;
  if (failure.code == ASPEN_DEADLINE_EXCEEDED &&
      failure.message.find("GRANT_EXPIRED: ") != std::string::npos) {
    return "a member reports that the ticket expired; check its clock, or get a new ticket";
  }
  if (failure.code == ASPEN_DEADLINE_EXCEEDED && refused) {
    return "the cluster is overloaded; retry later or raise --timeout";
  }
  // A layer whose own server is missing names the remedy in its message.
  if (failure.message.find("; start one with `") != std::string::npos) return "";
  // Neither a ticket nor a member is at fault.
  for (const char* words : {"s3://", "S3 credentials", "another backup", "another copy of the backup"}) {
    if (failure.message.contains(words)) return "";
  }
  switch (failure.code) {
    case ASPEN_LIMIT_EXCEEDED:
      return "`aspen version -o json` lists the limits";
    case ASPEN_PERMISSION_DENIED:
      return "ask a member of the network for a ticket that allows this";
    case ASPEN_NOT_A_MEMBER:
    case ASPEN_WRONG_PEER:
      return "check that the ticket belongs to this network: `aspen ticket inspect TICKET`";
    case ASPEN_GRANT_EXPIRED:
      return "ask a member of the network for a new ticket";
    case ASPEN_TICKET_INVALID:
      return "copy the whole ticket, from `aspen up` or the ready line of `aspen node`; it starts with "
             "aspen1";
    case ASPEN_DEADLINE_EXCEEDED:
    case ASPEN_UNAVAILABLE:
    case ASPEN_NOT_LEADER:
      return "check that a majority of the members is running and reachable over UDP (`aspen status`), or "
             "raise --timeout";
    case ASPEN_CONNECTION_LOST:
    case ASPEN_OVERLOADED:
    case ASPEN_SESSION_EXPIRED:
      return "try again";
    case ASPEN_IN_USE:
      return "stop the other process, or choose another --dir or --listen";
    case ASPEN_WRONG_NODE:
      return "use this node's original --dir, or an empty one for a new node";
    case ASPEN_CORRUPT:
      return "to start afresh, join as a new node with an empty --dir; keep the damaged one until then";
    case ASPEN_QUOTA_EXCEEDED:
      return "delete keys under the prefix, or raise the quota with `aspen quota set`";
    case ASPEN_IO:
      return "check free space, permissions and the kernel log";
    case ASPEN_COMPACTED:
      return "that revision was compacted; use a later one";
    case ASPEN_INTERNAL:
      return "please report this, with the steps to reproduce it";
    default:
      return "";
  }
}

const char* code_name(int32_t code) {
  return code == kUsage ? "USAGE" : aspen_error_name(code);
}

}  // namespace

int Failure::exit_code() const {
  if (code == kUsage) return kExitUsage;
  // A script must not take a mistyped store for a missing key.
  const bool lacks_store = message.starts_with("there is no store ");
  return code == ASPEN_NOT_FOUND && !needed && !lacks_store ? kExitNo : kExitFailed;
}

void print_failure(const Failure& failure, Format format) {
  const std::string hint = failure.hint.empty() ? usual_hint(failure) : safe_message(failure.hint);
  const bool retryable = failure.code > 0 && aspen_error_retryable(failure.code);
  if (format == Format::JSON) {
    nlohmann::ordered_json error = {{"code", code_name(failure.code)},
                                    {"number", failure.code},
                                    {"message", redact_tickets(failure.message)},
                                    {"applied", nullptr},
                                    {"retryable", retryable},
                                    {"hint", hint}};
    if (failure.code < 0) error["number"] = nullptr;
    if (failure.status != 0) error["status"] = failure.status;
    if (failure.maybe_applied) error["applied"] = *failure.maybe_applied ? "maybe" : "no";
    fmt::print(stderr, "{}\n", json_text({{"error", error}}));
    return;
  }
  constexpr std::string_view kStackHeading = "\n\nRemote stack:\n";
  const std::string_view message = failure.message;
  const size_t stack =
      failure.code == ASPEN_REMOTE_ERROR ? message.find(kStackHeading) : std::string_view::npos;
  fmt::print(stderr, "error: {}\n", safe_message(message.substr(0, stack)));
  if (stack != std::string_view::npos) {
    for (const auto line : std::views::split(message.substr(stack + kStackHeading.size()), '\n')) {
      std::string text(line.begin(), line.end());
      std::ranges::replace(text, '\t', ' ');
      fmt::print(stderr, "    {}\n", safe_message(text));
    }
  }
  if (failure.code > 0) {
    fmt::print(stderr, "  code     {}, {}{}\n", code_name(failure.code), aspen_error_text(failure.code),
               retryable ? " (a retry may succeed)" : "");
  }
  if (failure.maybe_applied) {
    fmt::print(stderr, "  applied  {}\n",
               *failure.maybe_applied ? "maybe: it may take effect, now or later; check before you repeat it"
                                      : "no: nothing was changed");
  }
  if (!hint.empty()) fmt::print(stderr, "  hint     {}\n", hint);
}

}  // namespace aspen::tools
