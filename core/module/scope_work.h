// The order in which nested scopes end, also without their owner.
//
// A scope's path is the ids from the outermost scope to it, with a slash between them. Each job, daemon and
// group of an inner scope has an empty row under that path until it has ended. Work is ended only when its
// scope has no such rows below it, or kInnerTime has passed. A scope's daemons also wait for its own jobs.
//
// Only the leader writes the rows. They name nothing, so every ticket may read them.
#pragma once

#include "core/module/mirror.h"

namespace aspen::module {

inline constexpr Area kScopeWorkArea{47};
inline constexpr uint32_t kClusterVersionOwners = 6;
inline constexpr size_t kScopeDepthMax = 8;
inline constexpr size_t kScopePathBytesMax = kScopeDepthMax * 17;
inline constexpr DurationNs kInnerTime = 60 * kSecond;

inline bool is_inner_scope(std::string_view path) {
  return path.contains('/');
}

inline Bytes scope_work_key(std::string_view path, BytesView work) {
  return system_key(kScopeWorkArea, path).append(1, '\0').append(work);
}

// From cluster version 7, the rows of a scope's own jobs. An outermost scope has them too.
inline Span jobs_in(std::string_view path) {
  return Span::prefix(kScopeWorkArea, std::string(path) + '\1');
}

inline Span work_below(std::string_view path) {
  return Span::prefix(kScopeWorkArea, std::string(path) + '/');
}

}  // namespace aspen::module
