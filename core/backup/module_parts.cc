#include "core/backup/module_parts.h"

#include "core/base/log.h"
#include "core/module/custodian.h"

namespace aspen::node {

rt::Task<Result<>> ModuleParts::write_all(rt::Cx& cx, const module::ModuleSet& modules) {
  for (const auto& one : modules.all()) {
    part_ = one->name();
    ASPEN_CO_CHECK(co_await one->back_up(cx, *this));
  }
  for (module::Omission& one : references_.missing(omitted_)) {
    if (leaves_out(one.kind, one.name)) omit({one.kind, one.name, "it was left out on request"});
  }
  std::vector<module::Omission> missing = references_.missing(omitted_);
  if (!stale() && std::ranges::count(missing, "key", &module::Omission::kind) > 0) {
    co_return fail(Code::CORRUPT,
                   "cannot back up {}, because of damage; overwrite or delete those keys, or save the "
                   "others with a stale backup",
                   list_omissions(missing));
  }
  if (!missing.empty() && complete_ && !stale()) {
    co_return fail(Code::UNAVAILABLE, "{} went away before it was copied; make the backup again",
                   list_omissions(missing));
  }
  for (module::Omission& one : missing) {
    if (one.reason.empty()) one.reason = "no member that answered had it";
    omitted_.push_back(std::move(one));
  }
  if (!omitted_.empty()) log(LogLevel::warn, "the backup lacks {}", list_omissions(omitted_));
  writer_.declare(std::move(omitted_), consistent_);
  co_return Result<>();
}

bool ModuleParts::leaves_out(const std::string& kind, const std::string& name) const {
  return options_.omits(module::object_title(kind, name));
}

uint32_t ModuleParts::cluster_version() const {
  return writer_.scan().finish().value_or(kv::SnapshotContents()).cluster_version;
}

rt::Task<Result<>> ModuleParts::write(rt::Cx& cx, Bytes record) {
  const Result<> written = co_await lane_.run(cx, [&]() -> Result<> {
    ASPEN_CHECK(references_.record(part_, record));
    return writer_.write_record(part_, record);
  });
  broken_ |= !written;
  co_return written;
}

rt::Task<Result<>> ModuleParts::copy(rt::Cx& cx, uint64_t group) {
  return cut_.copy(cx, group, [this](rt::Cx& task, Bytes record) { return write(task, std::move(record)); });
}

}  // namespace aspen::node
