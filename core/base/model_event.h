// Steps of the engine that no row of the store shows, for checking the lab's runs against proofs/models.
//
//   ASPEN_MODEL_EVENT("blob {} delete {}", digest, self);     // the model, the object, the event, its words
//
// Outside the lab no hook is set, and a site is one predictable branch.
// Thread safety: the hook is set before the engine runs and called on the engine's thread.
#pragma once

#include <fmt/format.h>

namespace aspen {

inline void (*model_event_hook)(std::string_view line) = nullptr;

}  // namespace aspen

#define ASPEN_MODEL_EVENT(...) \
  (::aspen::model_event_hook != nullptr ? ::aspen::model_event_hook(fmt::format(__VA_ARGS__)) : void())
