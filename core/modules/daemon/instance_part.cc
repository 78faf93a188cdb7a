#include "core/modules/daemon/instance_part.h"

#include "core/modules/daemon/instance.h"

namespace aspen::daemon {

InstancePart::InstancePart(Instance& instance)
    : instance_(instance),
      services_(instance.services_),
      name_(instance.name_),
      storage_(instance.storage_),
      from_(instance.from_),
      owner_(instance.owner_),
      core_(instance.core_),
      changed_(instance.changed_) {}

void InstancePart::launch(const char* name, module::Ordered<> body) {
  instance_.launch(name, std::move(body));
}

rt::Task<Result<>> InstancePart::until(rt::Cx& cx, std::function<bool()> condition) {
  return instance_.until(cx, std::move(condition));
}

rt::Task<Result<>> InstancePart::update(rt::Cx& cx, std::function<void(Record&)> change) {
  return instance_.update(cx, std::move(change));
}

void InstancePart::advance() {
  instance_.advance();
}

void InstancePart::note_activity() {
  instance_.active_at_ = now();
}

}  // namespace aspen::daemon
