#include "core/modules/stores/verify.h"

#include "core/kv/snapshot_scan.h"
#include "core/modules/stores/catalog.h"

namespace aspen::stores {
namespace {

class StoreVerifier final : public module::Verifier {
 public:
  Result<> list(module::StoppedMember& member, module::SavedReplicas& replicas) override {
    ASPEN_CHECK(read_names(member));
    for (const uint64_t id : placed_)
      replicas[node::kNamedStoreGroupsAfter + id] = {.title = title(names_.at(id)), .has_files = false};
    ASPEN_TRY(const std::vector<uint64_t> ids, stored_ids(member));
    for (const uint64_t id : ids) {
      module::SavedReplica& replica = replicas[node::kNamedStoreGroupsAfter + id];
      replica = {title(names_.contains(id) ? names_.at(id) : fmt::format("salvaged-{}", id))};
      if (names_.contains(id)) continue;
      const Entry entry{.name = fmt::format("salvaged-{}", id),
                        .id = id,
                        .network = member.network(),
                        .founders = raft::encode(raft::Config()),
                        .nodes = {member.id()},
                        .addresses = {"127.0.0.1:1"}};  // its leader corrects that
      replica.adoption = {.key = entry_key(entry.name), .value = codec::encode(entry)};
    }
    return {};
  }

  Result<> verify(module::StoppedMember& member) override {
    ASPEN_CHECK(read_names(member));
    std::map<uint64_t, module::LogSpan> replicas;
    ASPEN_TRY(const std::vector<uint64_t> ids, stored_ids(member));
    for (const uint64_t id : ids) replicas[id] = {};
    if (!replicas.empty()) member.found["named_stores"] = replicas.size();
    for (const auto& [group, span] : member.logs()) {
      if (node::is_named_store_group(group)) replicas[group - node::kNamedStoreGroupsAfter] = span;
    }
    for (const auto& [id, span] : replicas) {
      if (member.stop()) break;
      const Result<> checked = check_replica(member, id, span);
      if (checked || checked.error().code != Code::NOT_FOUND) {
        member.note(checked);
      } else if (span.last > 0) {  // otherwise it was being created, and has no state yet
        member.note_missing(folder_of(id), replica_title(id));
      }
    }
    return {};
  }

 private:
  static Result<std::vector<uint64_t>> stored_ids(const module::StoppedMember& member) {
    std::vector<uint64_t> ids;
    ASPEN_TRY(const auto folder, member.folder("stores"));
    if (folder == nullptr) return ids;
    ASPEN_TRY(const std::vector<std::string> names, folder->list());
    for (const std::string& name : names) {
      if (const uint64_t id = std::strtoull(name.c_str(), nullptr, 10)) ids.push_back(id);
    }
    return ids;
  }

  Result<> read_names(const module::StoppedMember& member) {
    return member.for_each_row(module::Area::store, [&](BytesView value) {
      const auto entry = codec::decode<Entry>(value, "catalog entry of a store");
      if (entry) names_[entry->id] = entry->name;
      if (entry && entry->places_on(member.id())) placed_.push_back(entry->id);
    });
  }

  static std::string folder_of(uint64_t id) { return fmt::format("stores/{}", id); }
  std::string replica_title(uint64_t id) const {
    return "the replica of " + (names_.contains(id) ? title(names_.at(id)) : "a named store");
  }

  Result<> check_replica(module::StoppedMember& member, uint64_t id, const module::LogSpan& span) const {
    using Json = nlohmann::ordered_json;
    const std::string path = member.path(folder_of(id));
    ASPEN_TRY(auto rows, store::check_rocksdb(path));
    ASPEN_TRY(const kv::StoreContents contents, kv::scan_store(std::move(rows), member.stop));
    for (const Error& problem : contents.problems) member.note(std::unexpected(problem));
    member.found["stores"].push_back({{"id", id},
                                      {"name", names_.contains(id) ? Json(names_.at(id)) : Json()},
                                      {"keys", contents.state.keys},
                                      {"key_bytes", contents.state.key_bytes},
                                      {"bytes", contents.state.bytes}});
    if (span.last == 0) return {};  // it is being created or erased
    return module::check_fit(span, contents.state.applied, contents.restored,
                             path + ", " + replica_title(id));
  }

  std::map<uint64_t, std::string> names_;
  std::vector<uint64_t> placed_;  // on this member
};

}  // namespace

std::unique_ptr<module::Verifier> make_store_verifier() {
  return std::make_unique<StoreVerifier>();
}

}  // namespace aspen::stores
