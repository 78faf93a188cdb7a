#include "core/module/schema.h"

#include "core/base/assert.h"
#include "core/module/steps/extension.h"
#include "core/module/steps/step_kind.h"

namespace aspen::module {
namespace {

template <typename... Args>
void require(bool holds, fmt::format_string<Args...> rule, Args&&... args) {
  if (!holds) panic(fmt::format(rule, std::forward<Args>(args)...).c_str(), __FILE__, __LINE__);
}

}  // namespace

bool needs(const Descriptor& module, std::string_view other) {
  return fmt::format(" {} ", module.needs).contains(fmt::format(" {} ", other));
}

Schema::Schema(std::vector<const Descriptor*> modules)
    : modules_(std::move(modules)), extension_(coord::make_extension(*this)) {
  std::set<std::string_view> earlier;
  for (const Descriptor* one : modules_) {
    const std::string_view needed = one->needs;
    const auto found = std::ranges::count_if(earlier, [one](auto name) { return needs(*one, name); });
    require(found == (needed.empty() ? 0 : 1 + std::ranges::count(needed, ' ')),
            "module {} must follow those that it needs in core/modules/list.def: {}", one->name, needed);
    const bool added = earlier.insert(one->name).second;
    require(added, "two modules are named {}", one->name);
    for (const AreaRule& rule : one->areas) {
      const AreaRule* other = std::exchange(areas_[std::to_underlying(rule.area)], &rule);
      require(other == nullptr, "module {} declares an area that is taken", one->name);
      require(rule.step == nullptr || std::to_underlying(rule.area) < ' ',
              "module {} has a row step in an area above 31", one->name);
    }
    for (const coord::StepKind& step : one->steps) {
      const coord::StepKind* other = std::exchange(steps_[std::to_underlying(step.kind)], &step);
      require(other == nullptr, "module {} declares a kind of step that is taken", one->name);
    }
  }
}

Schema::~Schema() = default;

std::string_view Schema::help(std::string_view metric) const {
  for (const Descriptor* one : modules_) {
    const Metric* found = std::ranges::find(one->metrics, metric, &Metric::name);
    if (found != one->metrics.end()) return found->help;
  }
  return {};
}

}  // namespace aspen::module
