// Converts a blob between full copies and an erasure code, for a caller that waits.
//
// The wanted form is written to the blob's entry first. The member then takes the keepers' steps itself, so
// if it stops, the others finish the conversion. One code becomes another by way of full copies.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/blob/keeper.h"

namespace aspen::blob {

// Errors: INVALID_ARGUMENT with too few members; UNAVAILABLE with too few of them up; UNSUPPORTED before
// cluster version 4.
rt::Task<Result<>> check_code(rt::Cx& cx, Parts& parts, Keeper& keeper, ErasureCode code);
// Errors: as check_code(); NOT_FOUND, PERMISSION_DENIED, QUOTA_EXCEEDED, CORRUPT.
rt::Task<Result<Entry>> convert_blob(rt::Cx& cx, Parts& parts, Keeper& keeper, const crypto::Membership& who,
                                     Convert request);

}  // namespace aspen::blob
