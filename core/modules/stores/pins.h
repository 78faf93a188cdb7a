// The steps of a named store's pins (blob/store_pin.h): the client's, the leader's, and the sweep.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/kv_service/router.h"
#include "core/module/system_store.h"
#include "core/modules/stores/catalog.h"

namespace aspen::stores {

struct Ground;

// A row of the default store, for each store that has pinned or whose pins are still to be removed.
// Every change of a store's pins by a member compares it.
struct PinCursor {
  static constexpr uint64_t kKind = 8;
  uint64_t store = 0;
  uint64_t forwarded = 0;  // the last revision of its outbox that has taken effect
  bool deleted = false;

  static void fields(auto& self, auto& field) {
    field("store", self.store, kIdBounds);
    field("forwarded", self.forwarded);
    field("deleted", self.deleted);
  }
};

inline Bytes cursor_key(std::string_view store) {
  return module::system_key(module::Area::store_upkeep, store);
}

class PinWriter final : public node::Router::PinWriter {
 public:
  // All outlive it. `router` is the store's.
  PinWriter(const Ground& ground, const module::StoreName& store, node::Router& router)
      : ground_(ground), store_(store), router_(router) {}

  bool takes(const kv::Command& command) const override;
  rt::Task<Result<kv::WriteReply>> write(rt::Cx& cx, kv::Command command) override;

 private:
  Result<std::string> pin_name(std::string given, bool is_held) const;
  rt::Task<Result<>> check_unpin(rt::Cx& cx, std::string digest, std::string pin);
  rt::Task<Result<>> await_forwarding(rt::Cx& cx, uint64_t revision);

  const Ground& ground_;
  const module::StoreName& store_;
  node::Router& router_;
};

// Applies the outbox to the default store and trims it. Any member may, also two at once. Returns a
// revision at which it was empty.
rt::Task<Result<uint64_t>> forward_pins(rt::Cx& cx, module::SystemStore& default_store, Catalog& catalog,
                                        module::StoreName name, module::SystemStore& store);

struct BlobPin {
  std::string digest, name;
  auto operator<=>(const BlobPin&) const = default;
};

// Removes holds that the default store had at `revision`, unless they were committed.
rt::Task<Result<>> end_holds(rt::Cx& cx, module::SystemStore& default_store, Catalog& catalog,
                             module::StoreName name, module::SystemStore& store, std::vector<BlobPin> holds,
                             uint64_t revision);

class Host;
// A member's task. It ends the old holds of the stores that it leads, and as the leader of the default store
// removes the pins and logs of deleted ones.
class PinSweeper {
 public:
  explicit PinSweeper(Host& host) : host_(host) {}
  rt::Task<Result<>> run(rt::Cx& cx);

 private:
  rt::Task<Result<>> sweep_holds(rt::Cx& cx);
  rt::Task<Result<>> purge_deleted(rt::Cx& cx);
  rt::Task<Result<>> erase_logs(rt::Cx& cx, std::set<std::string, std::less<>> stores,
                                std::vector<kv::Compare> still_deleted);
  bool leads_default_store() const;

  Host& host_;
  std::set<BlobPin> seen_;  // the holds of the last scan
  uint64_t seen_at_ = 0;
  DurationNs period_ = kHoldTime;
};

}  // namespace aspen::stores
