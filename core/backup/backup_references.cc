#include "core/backup/backup_references.h"

#include "core/backup/intact_state.h"
#include "core/backup/new_history.h"
#include "core/module/custodian.h"

namespace aspen::node {

BackupReferences::BackupReferences(const module::Schema& schema) {
  for (const module::Descriptor* one : schema.modules()) {
    if (one->references != nullptr) parts_.emplace(one->name, one->references());
  }
}

void BackupReferences::follow(kv::SnapshotScan& scan) {
  scan.on_system_key = [this, &scan](BytesView key, BytesView value, WallNs time) -> Result<> {
    std::ranges::move(lost_keys_in(scan, key, value, "the default store"), std::back_inserter(lost_keys_));
    if (key == module::history_key()) history_ = module::decode_history(value);
    // A row that no module can read refers to nothing.
    for (const auto& [part, references] : parts_) (void)references->row(key, value, time);
    return {};
  };
}

Result<> BackupReferences::record(std::string_view part, BytesView record) {
  const auto found = parts_.find(part);
  const Result<> taken = found != parts_.end() ? found->second->record(record) : Result<>();
  if (!taken) return fail(Code::CORRUPT, "the part '{}' is damaged: {}", part, taken.error().message);
  return {};
}

std::vector<module::Omission> BackupReferences::missing(const std::vector<module::Omission>& known) const {
  std::set<std::pair<std::string_view, std::string_view>> names;
  for (const module::Omission& one : known) names.emplace(one.kind, one.name);
  std::vector<module::Omission> all = lost_keys_;
  for (const auto& [part, references] : parts_)
    std::ranges::move(references->missing(), std::back_inserter(all));
  std::erase_if(all, [&](const module::Omission& one) { return names.contains({one.kind, one.name}); });
  return all;
}

Result<> BackupReferences::check(const BackupManifest& manifest) const {
  const std::vector<module::Omission> absent = missing(manifest.omitted);
  if (absent.size() + manifest.omitted.size() <=
      std::max<uint64_t>(manifest.omitted_count, manifest.omitted.size()))
    return {};
  return fail(Code::CORRUPT, "the backup's store refers to {}, which it lacks; the rest can be restored",
              list_omissions(absent));
}

void BackupReferences::describe(BackupManifest& manifest) const {
  manifest.history = manifest.contents.cluster_version == kv::kClusterVersionFirst
                         ? founded_history(manifest.origin.network, manifest.origin.node, manifest.revision())
                         : history_;
  for (const auto& [part, references] : parts_) {
    if (const auto* counter = dynamic_cast<const StoreCounter*>(references.get()))
      manifest.stores = counter->stores();
  }
}

std::string list_omissions(const std::vector<module::Omission>& all) {
  constexpr size_t kNamedMax = 10;
  std::string text;
  for (size_t i = 0; i < std::min(all.size(), kNamedMax); ++i)
    text += (i > 0 ? ", " : "") + module::object_title(all[i].kind, all[i].name);
  return all.size() > kNamedMax ? fmt::format("{} and {} more", text, all.size() - kNamedMax) : text;
}

}  // namespace aspen::node
