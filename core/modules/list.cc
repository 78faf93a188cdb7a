#include "core/modules/list.h"

#define ASPEN_MODULE(space, descriptor)       \
  namespace aspen::space {                    \
  extern const module::Descriptor descriptor; \
  }
#include "core/modules/list.def"
#undef ASPEN_MODULE

namespace aspen::module {

const Schema& schema() {
  // Never destroyed: engine threads may still run while the process exits.
  static const Schema* const all = new Schema({
#define ASPEN_MODULE(space, descriptor) &space::descriptor,
#include "core/modules/list.def"
#undef ASPEN_MODULE
  });
  return *all;
}

}  // namespace aspen::module
