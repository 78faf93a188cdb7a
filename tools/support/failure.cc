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

constexpr std::pair<std::string_view, const char*> kReasonHints[] = {
#define ASPEN_REASON(name, codes, text, hint) {#name, hint},
#define ASPEN_PHRASE(name, places, phrase)
#include "capi/reasons.def"
#undef ASPEN_PHRASE
#undef ASPEN_REASON
};

// What usually helps, by reason or else by code. Empty: the message says it all.
std::string usual_hint(const Failure& failure) {
  const std::string_view reason = failure.reason();
  for (const auto& [name, hint] : kReasonHints) {
    if (name == reason) return hint;
  }
  switch (failure.code) {
    case ASPEN_LIMIT_EXCEEDED:
      return "`aspen version -o json` lists the limits";
    case ASPEN_PERMISSION_DENIED:
      return "ask a member of the network for a ticket that allows this";
    case ASPEN_NOT_A_MEMBER:
    case ASPEN_WRONG_PEER:
      return "check that the ticket belongs to this network: `aspen ticket inspect TICKET`";
    case ASPEN_TICKET_INVALID:
      return "copy the whole ticket, from `aspen up` or the ready line of `aspen node`; it starts with "
             "aspen1";
    case ASPEN_DEADLINE_EXCEEDED:
      return "--timeout allows more time; `aspen inspect` and `aspen doctor` show what waits, and why";
    case ASPEN_NOT_LEADER:
    case ASPEN_CONNECTION_LOST:
    case ASPEN_OVERLOADED:
    case ASPEN_SESSION_EXPIRED:
      return "try again";
    case ASPEN_IN_USE:
      return "stop the other process, or choose another --dir or --listen";
    case ASPEN_WRONG_NODE:
      return "use this node's original --dir, or an empty one for a new node";
    case ASPEN_CORRUPT:
      return "if other members have the data: to start afresh, join as a new node with an empty --dir; keep "
             "the damaged one until then. For a sole member, see `aspen salvage --help`";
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
  const bool lacks_store = reason() == "no_store";
  return code == ASPEN_NOT_FOUND && !needed && !lacks_store ? kExitNo : kExitFailed;
}

void print_failure(const Failure& failure, Format format) {
  const std::string hint = failure.hint.empty() ? usual_hint(failure) : safe_message(failure.hint);
  const bool retryable = failure.code > 0 && aspen_error_retryable(failure.code);
  if (format == Format::JSON) {
    nlohmann::ordered_json error = {{"code", code_name(failure.code)},
                                    {"number", failure.code},
                                    {"reason", nullptr},
                                    {"message", redact_tickets(failure.message)},
                                    {"applied", nullptr},
                                    {"retryable", retryable},
                                    {"hint", hint}};
    if (failure.code < 0) error["number"] = nullptr;
    if (!failure.reason().empty()) error["reason"] = failure.reason();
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
  if (failure.code > 0 && !failure.is_finding) {
    fmt::print(stderr, "  code     {}, {}{}\n", code_name(failure.code), aspen_error_text(failure.code),
               retryable ? " (a retry may succeed)" : "");
  }
  if (!failure.reason().empty()) fmt::print(stderr, "  reason   {}\n", failure.reason());
  if (failure.maybe_applied) {
    fmt::print(stderr, "  applied  {}\n",
               *failure.maybe_applied ? "maybe: it may take effect, now or later; check before you repeat it"
                                      : "no: nothing was changed");
  }
  if (!hint.empty()) fmt::print(stderr, "  hint     {}\n", hint);
}

}  // namespace aspen::tools
