// The bounds of secondary indexes.
#pragma once

#include <cstddef>

#include "core/kv/limits.h"

namespace aspen::limits {

inline constexpr size_t kIndexesMax = 1000;               // of a store, those being dropped included
inline constexpr size_t kIndexesOfKeyMax = 32;            // that one key may be under
inline constexpr size_t kIndexNameBytesMax = 255;         // UTF-8
inline constexpr size_t kExtractorBytesMax = 1024;        // UTF-8
inline constexpr size_t kIndexValueBytesMax = 16u << 10;  // packed; a scan fails at a longer one
// The entries of one record, and the bytes of its key in them. Beyond these, each scan reads the record.
inline constexpr size_t kIndexValuesMax = 65'536;
inline constexpr size_t kIndexKeyBytesMax = 16u << 20;
// Such records in one index, and their bytes.
inline constexpr size_t kIndexOmittedMax = 10'000;
inline constexpr size_t kIndexOmittedBytesMax = 16u << 20;

// Below kClusterVersionWholeIndexes.
inline constexpr size_t kCutIndexesMax = 64;
inline constexpr size_t kCutIndexesOfKeyMax = 4;
inline constexpr size_t kCutIndexDocumentBytesMax = 1u << 20;
inline constexpr size_t kCutIndexValueBytesMax = 1024;
inline constexpr size_t kCutIndexValuesMax = 32;

// The entries that a command changes, beyond the free ones of each key.
inline constexpr size_t kIndexChangesMax = 4 * kIndexValuesMax;
inline constexpr size_t kIndexChangesFree = 2 * kCutIndexesOfKeyMax * kCutIndexValuesMax;
// What one step of building an index, or of erasing a dropped one, looks at.
inline constexpr size_t kIndexStepRows = 500;
inline constexpr size_t kIndexStepBytes = 256u << 10;  // of values, at least one
// An entry is the packed tuple of its value and its key; a bound of a scan may be one byte longer.
inline constexpr size_t kIndexEntryBytesMax = kIndexValueBytesMax + 1 + 2 * kKeyBytesMax + 2;

}  // namespace aspen::limits
