#include "core/base/reason.h"

#include <algorithm>
#include <cstring>
#include <ranges>

#include "core/base/mutant.h"

namespace aspen {
namespace {

// A bit for each code. An unknown name does not compile.
consteval uint64_t code_set(std::string_view names) {
  constexpr std::pair<std::string_view, unsigned> kCodes[] = {
#define ASPEN_ERROR(name, number, applied, retryable, text) {#name, number},
#include "capi/errors.def"
#undef ASPEN_ERROR
  };
  uint64_t set = 0;
  for (const auto word : std::views::split(names, ' ')) {
    const std::string_view name(word.begin(), word.end());
    const auto* code = std::ranges::find(kCodes, name, [](const auto& one) { return one.first; });
    set |=
        name == "WAITING" ? code_set("DEADLINE_EXCEEDED CANCELLED UNAVAILABLE") : uint64_t{1} << code->second;
  }
  return set;
}

struct ReasonRow {
  const char* name;
  uint64_t codes;
};
constexpr ReasonRow kReasons[] = {
    {"", 0},
#define ASPEN_REASON(name, codes, text, hint) {#name, code_set(codes)},
#define ASPEN_PHRASE(name, places, phrase)
#include "capi/reasons.def"
#undef ASPEN_PHRASE
#undef ASPEN_REASON
};

constexpr std::pair<Reason, std::string_view> kPhrases[] = {
#define ASPEN_REASON(name, codes, text, hint)
#define ASPEN_PHRASE(name, places, phrase) {Reason::name, phrase},
#include "capi/reasons.def"
#undef ASPEN_PHRASE
#undef ASPEN_REASON
};

// The position after the quotation that begins at `quote`. A quote that is never closed begins none.
size_t after_quotation(std::string_view message, size_t quote) {
  for (size_t at = quote + 1; at < message.size(); ++at) {
    if (message[at] == message[quote]) return at + 1;
    if (message[at] == '\\') ++at;
  }
  return quote + 1;
}

std::optional<Mention> find_phrase(std::string_view phrase, std::string_view message) {
  bool quotations_left = !ASPEN_MUTANT("base-reason-from-users-text");
  for (size_t from = 0; from < message.size();) {
    const size_t quote =
        quotations_left ? std::min(message.find_first_of("\"`", from), message.size()) : message.size();
    if (const size_t at = message.substr(0, quote).find(phrase, from); at != std::string_view::npos)
      return Mention{message.substr(0, at), message.substr(at + phrase.size())};
    from = after_quotation(message, quote);
    quotations_left = from > quote + 1;
  }
  return std::nullopt;
}

}  // namespace

Reason find_reason(Code code, std::string_view message) {
  if (error_info(std::to_underlying(code)) == nullptr) return Reason::none;
  if (code == Code::GRANT_EXPIRED) return Reason::ticket_expired;
  const uint64_t bit = uint64_t{1} << static_cast<unsigned>(code);
  for (const auto& [reason, phrase] : kPhrases) {
    if ((kReasons[std::to_underlying(reason)].codes & bit) != 0 && find_phrase(phrase, message))
      return reason;
  }
  return Reason::none;
}

Reason Error::reason() const {
  return find_reason(code, message);
}

const char* reason_name(Reason reason) {
  return kReasons[std::to_underlying(reason)].name;
}

std::optional<Mention> mention_of(Reason reason, std::string_view message) {
  for (const auto& [owner, phrase] : kPhrases) {
    if (owner != reason) continue;
    if (const std::optional<Mention> found = find_phrase(phrase, message)) return found;
  }
  return std::nullopt;
}

std::string_view exception_type(std::string_view message) {
  const std::optional<Mention> cause = find_phrase(": ", message);
  if (!cause) return {};
  const auto is_upper = [](char letter) { return letter >= 'A' && letter <= 'Z'; };
  const auto is_in_name = [&](char letter) {
    return is_upper(letter) || (letter >= 'a' && letter <= 'z') || (letter >= '0' && letter <= '9') ||
           letter == '_' || letter == '.';
  };
  const std::string_view name(cause->after.begin(), std::ranges::find_if_not(cause->after, is_in_name));
  const std::string_view last = name.substr(name.rfind('.') + 1), rest = cause->after.substr(name.size());
  const bool stands_alone = rest.empty() || std::string_view(":;\n").contains(rest.front());
  return stands_alone && !last.empty() && is_upper(last.front()) ? name : std::string_view();
}

bool mentions_errno(const Error& error, int number) {
  return find_phrase(std::strerror(number), error.message).has_value();
}

}  // namespace aspen
