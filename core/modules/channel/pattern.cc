#include "core/modules/channel/pattern.h"

#include "core/base/utf8.h"
#include "core/module/access.h"

namespace aspen::channel {
namespace {

std::unexpected<Error> bad_name(const char* what, std::string_view name, const char* fault) {
  return fail(Code::INVALID_ARGUMENT, "{} {} {}", what, quoted(name, module::kNameBytesMax), fault);
}

bool has_wildcard(std::string_view text) {
  return text.contains('*') || text.contains('>');
}

Result<> check_segments(const char* what, std::string_view name) {
  ASPEN_CHECK(module::check_name(what, name));
  if (!name.starts_with('/') && !name.ends_with('/') && !name.contains("//")) return {};
  return bad_name(what, name, "has an empty segment; remove the leading, trailing or doubled '/'");
}

}  // namespace

std::string_view take_segment(std::string_view& rest) {
  const std::string_view segment = rest.substr(0, rest.find('/'));
  rest.remove_prefix(std::min(rest.size(), segment.size() + 1));
  return segment;
}

Result<> check_channel(std::string_view channel) {
  ASPEN_CHECK(check_segments("channel name", channel));
  if (!has_wildcard(channel)) return {};
  return bad_name("channel name", channel, "contains a wildcard; use '*' and '>' only to subscribe");
}

Result<> check_pattern(std::string_view pattern) {
  const char* what = "channel pattern";
  ASPEN_CHECK(check_segments(what, pattern));
  for (std::string_view rest = pattern; !rest.empty();) {
    const std::string_view segment = take_segment(rest);
    if (segment.size() > 1 && has_wildcard(segment)) {
      return bad_name(what, pattern, "has a wildcard inside a segment; use it alone, as in a/*/c or a/>");
    }
    if (segment == ">" && !rest.empty()) {
      return bad_name(what, pattern, "has '>' before the last segment; use '*' to match one segment");
    }
  }
  return {};
}

bool matches(std::string_view pattern, std::string_view channel) {
  return overlap(pattern, channel);
}

bool overlap(std::string_view a, std::string_view b) {
  while (!a.empty() && !b.empty()) {
    const std::string_view left = take_segment(a);
    const std::string_view right = take_segment(b);
    if (left == ">" || right == ">") return true;
    if (left != right && left != "*" && right != "*") return false;
  }
  return a.empty() && b.empty();
}

}  // namespace aspen::channel
