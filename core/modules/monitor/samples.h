// Turns modules' counters (core/module/series.h) into samples, and samples into Prometheus's text format.
#pragma once

#include "core/module/schema.h"
#include "core/modules/monitor/types.h"

namespace aspen::monitor {

// Without `with_names`, the series of each channel, service, queue and so on are added up.
std::vector<Sample> to_samples(const module::Schema& schema,
                               const std::map<std::string, module::Counters>& modules, bool with_names);
// Erases the series that name something of another store, so that they take none of module::kSeriesMax
// places.
void keep_store(const std::string& store, std::map<std::string, module::Counters>& modules);
// Makes one node's samples safe to export: drops malformed names, merges duplicates, and adds up the series
// past module::kSeriesMax.
std::vector<Sample> bounded(std::vector<Sample> samples);
// Requires: each node's samples are bounded().
std::string to_prometheus(const module::Schema& schema, const std::vector<Sample>& samples);

}  // namespace aspen::monitor
