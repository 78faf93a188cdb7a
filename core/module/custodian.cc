#include "core/module/custodian.h"

#include "core/base/utf8.h"

namespace aspen::module {

std::string object_title(const std::string& kind, const std::string& name) {
  return kind + " " + (kind == "log" ? aspen::quoted(name, kNameBytesMax) : name);
}

std::vector<std::string> describe(const std::string& kind, const Shortfall::Objects& objects,
                                  std::string_view rest) {
  std::vector<std::string> lines;
  lines.reserve(objects.named.size() + 1);
  for (const Shortfall::Object& one : objects.named)
    lines.push_back(object_title(kind, one.name) + " " + one.detail);
  if (objects.count > objects.named.size()) {
    lines.push_back(fmt::format("{}{}s that {}: {}", lines.empty() ? "" : "further ", kind, rest,
                                objects.count - objects.named.size()));
  }
  return lines;
}

}  // namespace aspen::module
