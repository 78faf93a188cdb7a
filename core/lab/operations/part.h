// What the application of the `operations` scenario does with one capability.
//
// A part stores numbered items and lists them again. It keeps no state outside the cluster, so the same
// functions run on a restored one. The application's ledger judges the lists of all parts together.
//
// A capability joins with a file in parts/, a declaration below and an entry in kParts.
#pragma once

#include <array>

#include "core/lab/operations/ledger.h"
#include "core/lab/workloads/visit.h"

namespace aspen::lab::operations {

// All but `name` and `audit` may be null. An error of Code::INTERNAL is a violation; after others the
// application goes on, or calls again.
struct Part {
  const char* name;
  // Once, before the first item.
  rt::Task<Result<>> (*set_up)(rt::Cx&, Visit) = nullptr;
  // Runs on every node while that is up, and again if it ends.
  rt::Task<Result<>> (*serve)(rt::Cx&, Visit) = nullptr;
  rt::Task<Result<>> (*add)(rt::Cx&, Visit, Item) = nullptr;
  rt::Task<Result<>> (*remove)(rt::Cx&, Visit, Item) = nullptr;
  // One round of a consumer. Rounds run on any node, and may overlap.
  rt::Task<Result<>> (*consume)(rt::Cx&, Visit) = nullptr;
  // Checks the part's references to other data, finishes its pending work and returns its items.
  rt::Task<Result<Items>> (*audit)(rt::Cx&, Visit);
  // Looks into the members, and fails unless the items have all their copies.
  rt::Task<Result<>> (*check_copies)(rt::Cx&, Visit, Cluster&, Items) = nullptr;
  // Whether adding the item waits until three members are up.
  bool (*needs_three_members)(Item) = nullptr;
};

extern const Part kKeysPart, kBlobsPart, kLogPart, kCursorPart, kFoldPart, kQueuePart, kJobsPart,
    kWorkflowsPart, kDaemonPart, kActorPart, kMachinePart, kPinnedKeyPart, kStorePart;
inline constexpr std::array kParts{&kKeysPart,      &kBlobsPart, &kLogPart,       &kCursorPart, &kFoldPart,
                                   &kQueuePart,     &kJobsPart,  &kWorkflowsPart, &kDaemonPart, &kMachinePart,
                                   &kPinnedKeyPart, &kActorPart, &kStorePart};

// Of each log and blob. With one copy, only an orderly removal keeps a member's data.
inline uint32_t replicas_of(const World& world) {
  return world.seed() % 3 == 0 ? 1 : 3;
}

// One part for each kind of object that has three copies in this world.
inline std::vector<const Part*> tripled_parts(const World& world) {
  if (replicas_of(world) < 3) return {&kKeysPart, &kMachinePart};
  return {&kKeysPart, &kMachinePart, &kStorePart, &kLogPart, &kBlobsPart};
}

// A put that names more copies than there are members is refused. The default of three is not.
inline uint32_t blob_replicas_of(const World& world) {
  return replicas_of(world) == 1 ? 1 : 0;
}

template <typename Module>
Module& module_at(const Visit& at) {
  return at.engine->modules().get<Module>();
}

// Items as text: "3,14,".
Bytes item_text(Item item);
Items parse_items(BytesView text);

// The log of kLogPart, which other parts consume.
inline constexpr const char* kOrdersLog = "orders";
rt::Task<Result<>> create_log(rt::Cx& cx, Visit at, std::string name);
// One item per record, by offset.
rt::Task<Result<Items>> read_log(rt::Cx& cx, Visit at, std::string name);
rt::Task<Result<>> check_log_copies(rt::Cx& cx, Visit at, Cluster& cluster, std::string name);
inline constexpr raft::GroupId kMachineGroup = 7;  // of kMachinePart
// Of the default store.
size_t voters_of(const Cluster& cluster);
// Fails unless `wanted` members, or all of fewer, vote in the Raft group.
Result<> check_voters(Cluster& cluster, raft::GroupId group, size_t wanted);

// All keys under `prefix`, which is below kLoadPrefix.
rt::Task<Result<std::vector<kv::KeyRecord>>> read_keys(rt::Cx& cx, Visit at, Bytes prefix);
rt::Task<Result<>> put_key(rt::Cx& cx, Visit at, Bytes key, Bytes value);

// The store of kStorePart. Other parts have keys from kLoadPrefix on.
inline constexpr const char* kItemStore = "items";
// It may exist already.
rt::Task<Result<>> create_store(rt::Cx& cx, Visit at, std::string name, uint32_t replicas);
// Valid while the visit lasts, unless the store is deleted.
rt::Task<Result<node::StoreClient>> open_store(rt::Cx& cx, Visit at, std::string name);

// All keys from `start` on.
rt::Task<Result<std::vector<kv::KeyRecord>>> read_store_keys(rt::Cx& cx, node::StoreClient store,
                                                             Bytes start);

// Bytes that no other `name` has.
Bytes blob_content(const std::string& name, size_t size);
std::string blob_digest(BytesView content);

}  // namespace aspen::lab::operations
