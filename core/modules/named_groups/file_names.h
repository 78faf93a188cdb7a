// Where a node keeps its named groups.
#pragma once

#include <fmt/format.h>

#include "core/modules/named_groups/group_key.h"

namespace aspen::named_groups {

// Of a member. It has the saved states and the checks of the keys.
inline constexpr const char* kFolder = "named-groups";
inline constexpr std::string_view kKeyCheckPrefix = "key-";

inline std::string key_check_name(uint64_t number) {
  return fmt::format("{}{:016x}", kKeyCheckPrefix, number);
}

// Follows that folder's name in the name of a journal's folder.
inline std::string journal_suffix(BytesView key_check) {
  return fmt::format("-{:016x}", number_of(key_check));
}

}  // namespace aspen::named_groups
