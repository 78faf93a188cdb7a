// An instance's steps, as proofs/traces/daemons.py reads them.
#pragma once

#include "core/base/model_event.h"

// In a method of Instance. `event` is a format.
#define ASPEN_INSTANCE_EVENT(event, ...)                                                     \
  ASPEN_MODEL_EVENT("daemon {} instance {} {}.{} " event, name_, from_.life, owner_.session, \
                    owner_.instance __VA_OPT__(, ) __VA_ARGS__)
