// Turns listings into the rows that programs get.
#pragma once

#include "core/modules/inspect/inspector.h"
#include "core/modules/inspect/protocol.h"

namespace aspen::inspect {

// Each row is followed by its children. A wait names who is in its way, if that node is among the listings.
std::vector<Row> to_rows(const Listings& listings);

}  // namespace aspen::inspect
