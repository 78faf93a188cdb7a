// Offers a member's logs to the placement service.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/placed.h"
#include "core/modules/eventlog/catalog.h"

namespace aspen::eventlog {

class Host;

module::Placed placed(const Entry& entry, uint64_t revision);

class PlacedLogs final : public module::PlacedGroups {
 public:
  // `mirror` is the host's copy of the catalog.
  PlacedLogs(Host& host, const module::Mirror& mirror) : host_(host), mirror_(mirror) {}

  std::string_view kind() const override { return "log"; }
  bool shows(const crypto::Membership& who, const std::string& name) const override;
  uint64_t revision() const override { return mirror_.rows().empty() ? 0 : mirror_.revision(); }
  std::vector<module::Placed> known() const override;
  rt::Task<Result<std::vector<module::Placed>>> read(rt::Cx& cx) override;
  rt::Task<Result<>> assign(rt::Cx& cx, module::Placed group) override;
  std::vector<Held> held() override;

 private:
  Host& host_;
  const module::Mirror& mirror_;
};

}  // namespace aspen::eventlog
