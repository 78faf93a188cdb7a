// The modules of list.def.
#pragma once

#include "core/module/schema.h"

namespace aspen::module {

const Schema& schema();

}  // namespace aspen::module
