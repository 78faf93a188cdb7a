// What a list of modules declares, for the parts of the store that apply it.
//
// Thread safety: immutable.
#pragma once

#include <array>

#include "core/module/descriptor.h"

namespace aspen::kv {
class Extension;
}

namespace aspen::module {

class Schema {
 public:
  // Requires: no name, area or kind of step is declared twice, and a module follows those that it needs.
  explicit Schema(std::vector<const Descriptor*> modules = {});
  ~Schema();
  Schema(const Schema&) = delete;
  Schema& operator=(const Schema&) = delete;

  const std::vector<const Descriptor*>& modules() const { return modules_; }
  // These are null or empty for what no module declares.
  const AreaRule* area_of(BytesView key) const {
    return key.empty() ? nullptr : areas_[static_cast<uint8_t>(key.front())];
  }
  const RowStep* row_step(const kv::Op& step) const {
    const AreaRule* area = area_of(step.key);
    return area != nullptr ? area->step : nullptr;
  }
  const coord::StepKind* step_kind(uint8_t number) const { return steps_[number]; }
  std::string_view help(std::string_view metric) const;

  // Evaluates the steps of all modules.
  const kv::Extension& extension() const { return *extension_; }

 private:
  std::vector<const Descriptor*> modules_;
  std::array<const AreaRule*, 256> areas_ = {};
  std::array<const coord::StepKind*, 256> steps_ = {};
  std::unique_ptr<const kv::Extension> extension_;
};

bool needs(const Descriptor& module, std::string_view other);

}  // namespace aspen::module
