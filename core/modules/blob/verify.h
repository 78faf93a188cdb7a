// `aspen verify` for blobs. It reports `blobs` {"count", "bytes"}.
#pragma once

#include "core/module/verifier.h"

namespace aspen::blob {

std::unique_ptr<module::Verifier> make_blob_verifier();

}  // namespace aspen::blob
