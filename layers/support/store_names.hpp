// Takes apart the names that Node::name_in_store makes. Lists of pins, logs and services are the node's, so
// they also hold the names of other stores.
#pragma once

#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

namespace layers {

inline constexpr std::string_view kStoreMark = "@store=";

struct StoredName {
  static StoredName of(std::string_view marked) {
    const size_t mark = marked.find(kStoreMark);
    if (mark == marked.npos || mark + kStoreMark.size() == marked.size()) return {std::string(marked), ""};
    return {std::string(marked.substr(0, mark)), std::string(marked.substr(mark + kStoreMark.size()))};
  }
  std::string marked() const { return store.empty() ? name : name + std::string(kStoreMark) + store; }

  std::string name;
  std::string store;  // empty: the default store, or the node
};

// For a command that has not connected yet. `aspen` also puts --store into this variable.
inline std::string store_of_command() {
  const char* store = std::getenv("ASPEN_STORE");  // NOLINT(concurrency-mt-unsafe): it is only read
  return store != nullptr ? store : "";
}

// A server of an earlier release does not say which store it serves, but the revisions that it reads do.
inline bool is_of_default_store(uint64_t revision) {
  return revision < uint64_t{1} << 47U;
}

}  // namespace layers
