#include "core/module/access.h"

#include <algorithm>

#include "core/base/utf8.h"

namespace aspen::module {
namespace {

constexpr size_t kShownBytes = 64;

struct Rule {
  Action action;
  crypto::Permission permission;
  const char* verb;
};

constexpr Rule kRules[] = {
    {Action::publish, crypto::Permission::publish, "publish on"},
    {Action::subscribe, crypto::Permission::subscribe, "subscribe to"},
    {Action::call, crypto::Permission::call, "call"},
    {Action::serve, crypto::Permission::serve, "serve"},
    {Action::daemon, crypto::Permission::daemon, "use the daemon"},
};

// Requires: valid UTF-8, in which the C1 controls and the no-break space are C2 80 to C2 A0.
bool has_space_or_control(std::string_view text) {
  uint8_t before = 0;
  for (const char character : text) {
    const auto byte = static_cast<uint8_t>(character);
    if (byte <= ' ' || byte == 0x7f || (before == 0xc2 && byte <= 0xa0)) return true;
    before = byte;
  }
  return false;
}

}  // namespace

Result<> check_name(const char* what, std::string_view name) {
  if (name.empty())
    return fail(Code::INVALID_ARGUMENT, "{} is empty; use 1 to {} bytes", what, kNameBytesMax);
  if (name.size() > kNameBytesMax) {
    return fail(Code::LIMIT_EXCEEDED, "{} {} is {} bytes; at most {}", what, quoted(name, kShownBytes),
                name.size(), kNameBytesMax);
  }
  if (is_utf8(name) && !has_space_or_control(name)) return {};
  return fail(Code::INVALID_ARGUMENT,
              "{} {} is not valid; use UTF-8 text without spaces or control characters", what,
              quoted(name, kShownBytes));
}

Result<std::vector<Bytes>> listed_prefixes(const crypto::Membership& who, crypto::Permission permission) {
  if (who.allows(crypto::Permission::admin, {})) return std::vector{Bytes()};
  ASPEN_CHECK(who.require_some(permission));
  return who.prefixes(permission);
}

Result<> authorize(const crypto::Membership& who, Action action, std::string_view name) {
  const Rule* rule = std::ranges::find(kRules, action, &Rule::action);
  if (rule == std::end(kRules)) {
    return fail(Code::PERMISSION_DENIED, "no ticket allows action {}", static_cast<int>(action));
  }
  if ((crypto::kRoleClient & ~who.roles) != 0) {
    return fail(Code::PERMISSION_DENIED, "cannot {} {}: it needs a ticket with the role {}", rule->verb,
                quoted(name, kShownBytes), crypto::role_names(crypto::kRoleClient));
  }
  const Result<> allowed = who.require(rule->permission, name);
  if (allowed) return {};
  return fail(Code::PERMISSION_DENIED, "cannot {} {}: {}", rule->verb, quoted(name, kShownBytes),
              allowed.error().message);
}

}  // namespace aspen::module
