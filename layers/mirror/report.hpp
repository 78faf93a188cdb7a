// A mirror as `list`, `health` and the metrics show it. It comes from the store, so it also shows a mirror
// whose runner has died.
#pragma once

#include "layers/mirror/catalog.hpp"

namespace mirror {

inline constexpr Duration kLagMax = 30s;

struct Report {
  Report(Definition of, Status last, int64_t now_ms);

  // Empty if the mirror is healthy.
  string problem(Duration lag_max) const;
  Json json(Duration lag_max) const;

  Definition definition;
  Status status;       // with the state `waiting` if no runner reports
  int64_t lag_ms;      // this and the next count from the mirror's creation at most
  int64_t silence_ms;  // since the last contact
};

std::vector<Report> report_all(const Catalog& catalog);
// Tells the cluster's health when the mirror's ticket expires, or with 0 takes that back. False if it fails.
bool announce_expiry(const Catalog& catalog, const string& name, int64_t expires_ms);
// Such as 1.5s, 4m or 3d.
string age_text(int64_t ms);

}  // namespace mirror
