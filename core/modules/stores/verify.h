// `aspen verify` for named stores. It reports `named_stores`, and `stores` [{"id", "name", "keys",
// "key_bytes", "bytes"}].
#pragma once

#include "core/module/verifier.h"

namespace aspen::stores {

std::unique_ptr<module::Verifier> make_store_verifier();

}  // namespace aspen::stores
