#include "core/modules/plugin/library.h"

namespace aspen::plugin {

Result<> check_name(std::string_view name) {
  if (!name.empty() && name.size() <= kNameBytesMax &&
      name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789_") == std::string_view::npos) {
    return {};
  }
  return fail(Code::INVALID_ARGUMENT,
              "`{}` is not a plug-in's name: use 1 to {} of a-z, 0-9 and _, and give a file as `path`",
              name.substr(0, 2 * kNameBytesMax), kNameBytesMax);
}

Result<> check_version(const Info& info, const std::string& wanted) {
  if (wanted.empty() || (info.version + ".").starts_with(wanted + ".")) return {};
  return fail(Code::UNSUPPORTED,
              "{} has version {}, not {}; install that version and restart the program, or ask for this one",
              info.path, info.version, wanted);
}

}  // namespace aspen::plugin
