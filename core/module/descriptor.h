// All that a node has to know of a module before it makes one. A module defines its descriptor in
// descriptor.cc, and core/modules/list.def names it. What depends on a running module, such as its
// subprotocols, diagnoses and copies, is in module.h.
#pragma once

#include <span>

#include "core/module/area.h"
#include "core/module/module.h"

namespace aspen::coord {
struct StepKind;
}

namespace aspen::module {

class References;
class Verifier;
struct Wiring;

// `name` is MODULE_KEY (series.h). Listing NAME_total also makes the key NAME a counter.
struct Metric {
  std::string_view name, help;
};

// A limit that stops some service when it is reached. `aspen doctor` and the metric limit_used_percent show
// its use, which is `gauge` or the rows of `area`, out of `most`. Otherwise status() has it (usage.h).
struct Limit {
  std::string_view name;
  std::string_view what;  // plural, as in "90% of the limit on leases"
  std::string_view remedy;
  uint64_t most = 0;
  std::string_view gauge = {};  // a key of the module's status()
  std::optional<Area> area = {};
  uint64_t (*setting)() = nullptr;  // in place of `most`

  uint64_t value() const { return setting != nullptr ? setting() : most; }
};

// A view of a constant array, whose type may be incomplete here.
template <typename T>
struct Rows {
  constexpr Rows() = default;
  template <size_t N>
  constexpr Rows(const T (&rows)[N]) : first(rows), last(rows + N) {}  // NOLINT(*-explicit-*)
  const T* begin() const { return first; }
  const T* end() const { return last; }

  const T* first = nullptr;
  const T* last = nullptr;
};

// Null: this kind of node has no such module. Errors: name the option at fault.
using Made = Result<std::unique_ptr<Module>>;

struct Descriptor {
  const char* name;        // lower-case letters and underscores; in metrics, status documents and backups
  const char* needs = "";  // names of modules, separated by spaces; they start earlier and stop later
  Made (*make)(const Wiring& wiring);
  Rows<AreaRule> areas = {};
  Rows<coord::StepKind> steps = {};
  Rows<Metric> metrics = {};
  Rows<Limit> limits = {};
  // If the store refers to objects in the module's part of a backup.
  std::unique_ptr<References> (*references)() = nullptr;
  // If the module has files in a member's directory, which `aspen verify` checks (verifier.h).
  std::unique_ptr<Verifier> (*verifier)() = nullptr;
  // Hides a node's metrics from a ticket that has neither `admin` nor this permission wherever the node has
  // it.
  std::optional<crypto::Permission> metrics_need = {};
  // Its state is in one store, so a node has another instance for each named store that it uses or holds.
  bool per_store = false;
};

}  // namespace aspen::module
