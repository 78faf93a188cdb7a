#include "tools/support/recovery.h"

#include "tools/support/bytes_text.h"

namespace aspen::tools {

void print_recovery(Format format, const std::string& name, const aspen_recovery_t& found) {
  const std::string time = utc_time(static_cast<uint64_t>(found.time_ns) / 1'000'000);
  if (format == Format::JSON) {
    print_json({{"recovered", name},
                {"source", found.source},
                {"time", found.time_ns != 0 ? Json(time) : Json()},
                {"survivors", found.survivors},
                {"voters", found.voters},
                {"warning", found.warning}});
    return;
  }
  print_fields({{"recovered", display(name, 0)},
                {"from member", found.source},
                {"replicas left", fmt::format("{} of {}", found.survivors, found.voters)},
                {"last write", found.time_ns != 0 ? time : "none"}});
  if (*found.warning != '\0') fmt::print("{}\n", display(found.warning, 0));
}

}  // namespace aspen::tools
