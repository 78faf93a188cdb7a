#include "core/node/modules.h"

namespace aspen::node {

Result<> add_modules(module::ModuleSet&, const module::Context&, const NodeOptions&) {
  return {};
}

}  // namespace aspen::node
