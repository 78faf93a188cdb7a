// Offers a member's named stores to the placement service.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/placed.h"

namespace aspen::stores {

class Host;

class PlacedStores final : public module::PlacedGroups {
 public:
  explicit PlacedStores(Host& host) : host_(host) {}

  std::string_view kind() const override { return "store"; }
  bool shows(const crypto::Membership& who, const std::string& name) const override;
  uint64_t revision() const override;
  std::vector<module::Placed> known() const override;
  rt::Task<Result<std::vector<module::Placed>>> read(rt::Cx& cx) override;
  rt::Task<Result<>> assign(rt::Cx& cx, module::Placed group) override;
  std::vector<Held> held() override;

 private:
  Host& host_;
};

}  // namespace aspen::stores
