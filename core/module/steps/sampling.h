// Keeps gauges of all objects current from a member's own replica.
#pragma once

#include "core/module/steps/step.h"
#include "core/module/system_store.h"
#include "core/module/usage.h"

namespace aspen::coord {

using AddGauges = std::function<rt::Task<Result<>>(rt::Cx&, std::string name, Header, module::ObjectGauges&)>;

// Until it is cancelled, calls `add` with the objects whose names have the prefix, and with the rest of each
// name. `sampled`, which starts empty, gets the result of each pass. It reads a bounded number of objects a
// second, and none while they are unchanged.
rt::Task<Result<>> sample_objects(rt::Cx& cx, module::SystemStore& store, std::string prefix, AddGauges add,
                                  module::ObjectGauges& sampled);
// The first row of [start, end) in the member's replica.
rt::Task<Result<std::optional<Bytes>>> first_value(rt::Cx& cx, module::SystemStore& store, Bytes start,
                                                   Bytes end);

}  // namespace aspen::coord
