// Which logs lack replicas or are lost, which a departing member still has, and the recovery of a lost one.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/copies/census.h"
#include "core/modules/eventlog/catalog.h"

namespace aspen::eventlog {

class Host;

// `network` is this one's id. No I/O.
module::Shortfall judge_logs(const copies::Census& census, const NodeId& network, const Rows& rows);

class Custody final : public module::Custodian {
 public:
  explicit Custody(Host& host) : host_(host) {}

  rt::Task<Result<module::Shortfalls>> judge(rt::Cx& cx, const copies::Census& census) override;
  rt::Task<Result<module::Shortfalls>> inspect(rt::Cx& cx, std::optional<module::Departure> departure,
                                               TimeNs until) override;
  uint64_t received_bytes() const override;
  rt::Task<Result<bool>> recover(rt::Cx& cx, const copies::Census& census, std::string name,
                                 copies::Recovery& outcome) override;
  rt::Task<Result<std::vector<module::BackedGroup>>> backed_groups(rt::Cx& cx) override;
  std::unique_ptr<module::Capture> capture(uint64_t group) override;

 private:
  rt::Task<Result<Rows>> list(rt::Cx& cx, bool stale);

  Host& host_;
};

}  // namespace aspen::eventlog
