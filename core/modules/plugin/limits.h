// The limits of plug-ins (docs/guides/plugins.md).
#pragma once

#include <cstddef>

#include "core/base/time.h"

namespace aspen::plugin {

inline constexpr size_t kPluginsMax = 64;  // of one node
inline constexpr size_t kNameBytesMax = 32;
inline constexpr size_t kItemsMax = 256;     // of one manifest
inline constexpr size_t kCallsMax = 256;     // of one plug-in; a cancelled one counts until it returns
inline constexpr size_t kStreamsMax = 1024;  // of one node
inline constexpr size_t kBodyBytesMax = 64u << 20;

// A part costs its size plus kPartOverheadBytes until it is read. From kWindowBytes on, send() waits.
inline constexpr size_t kPartOverheadBytes = 64;
inline constexpr size_t kWindowBytes = 1u << 20;

inline constexpr DurationNs kSlowStopTime = 10 * kSecond;  // until a warning names the plug-in

}  // namespace aspen::plugin
