#include "core/backup/intact_state.h"

#include <ranges>

#include "core/backup/backup_manifest.h"
#include "core/base/printable.h"
#include "core/module/area.h"

namespace aspen::node {
namespace {

constexpr size_t kLostNameBytesMax = 100;

// Every release leaves unknown keys of this area alone. The value has the revision and the keys, a line each.
Bytes lost_keys_key() {
  return module::system_key(module::Area::blob_index, "lost-keys");
}

std::string shortened(BytesView key) {
  return printable_message(key.substr(0, kLostNameBytesMax));
}

// The area of a system key, and the name that follows in most areas.
std::string object_of(BytesView key) {
  static constexpr std::pair<char, const char*> kAreas[] = {
#define ASPEN_AREA(id, number) {number, #id},
#include "core/module/areas.def"
  };
  const auto* area = std::ranges::find(kAreas, key.front(), &std::pair<char, const char*>::first);
  key.remove_prefix(1);
  return fmt::format("{} '{}'", area != std::end(kAreas) ? area->second : "row",
                     shortened(key.substr(0, key.find('\0'))));
}

class IntactState final : public raft::SnapshotSource {
 public:
  explicit IntactState(const kv::StateMachine& machine) : copy_(machine) {}

  Result<Bytes> next() override {
    if (chunks_ == nullptr) ASPEN_CHECK(prepare());
    return chunks_->next();
  }
  Result<uint64_t> seek(uint64_t /*chunk*/) override {
    return fail(Code::UNSUPPORTED, "a backup is read once");
  }

 private:
  Result<> prepare() {
    ASPEN_TRY(const kv::Salvage::Lost lost, copy_.mend());
    if (const std::vector<std::string> names = names_of(lost); !names.empty()) {
      Bytes list = std::to_string(copy_.revision());
      for (const std::string& name : names | std::views::take(kOmissionsListedMax)) list += '\n' + name;
      ASPEN_CHECK(copy_.put_system_key(lost_keys_key(), list));
    }
    chunks_ = copy_.snapshot();
    return {};
  }

  kv::Salvage copy_;
  std::unique_ptr<raft::SnapshotSource> chunks_;
};

}  // namespace

// What cannot be named comes first, because the list may be cut.
std::vector<std::string> names_of(const kv::Salvage::Lost& lost) {
  std::vector<std::string> names;
  if (lost.has_others || lost.ranges.size() + lost.keys.size() + 1 > kOmissionsListedMax)
    names.emplace_back("(keys that cannot be named)");
  std::set<std::string> of_engine;
  for (const store::KeyRange& range : lost.system_ranges) {
    const std::string first = range.start.empty() ? "the start" : object_of(range.start);
    const std::string last = range.end.empty() ? "the end" : object_of(range.end);
    of_engine.insert(fmt::format("{}, {})", kEngineKeysName,
                                 first == last ? "of " + first : "from " + first + " to " + last));
  }
  names.insert(names.end(), of_engine.begin(), of_engine.end());
  if (lost.has_definitions) names.emplace_back("(quotas and indexes)");
  for (const store::KeyRange& range : lost.ranges) {
    names.push_back(fmt::format("(keys from '{}' to {})", shortened(range.start),
                                range.end.empty() ? "the end" : "'" + shortened(range.end) + "'"));
  }
  std::ranges::transform(lost.keys, std::back_inserter(names), shortened);
  for (const std::string& object : lost.objects) names.push_back("(" + printable_message(object) + ")");
  return names;
}

std::unique_ptr<raft::SnapshotSource> intact_state(const kv::StateMachine& machine) {
  return std::make_unique<IntactState>(machine);
}

std::vector<module::Omission> lost_keys_in(const kv::SnapshotScan& scan, BytesView key, BytesView value,
                                           std::string_view store) {
  static const Bytes& kKey = *new Bytes(lost_keys_key());
  if (key != kKey || !value.starts_with(std::to_string(scan.applied()) + '\n')) return {};
  std::vector<module::Omission> lost;
  for (const auto line : std::views::split(value, '\n') | std::views::drop(1))
    lost.push_back({"key", printable_message(BytesView(line)), fmt::format("it is damaged in {}", store)});
  return lost;
}

}  // namespace aspen::node
