// Lists what nodes' programs are doing, and finds deadlocks among them (docs/operating/inspector.md). Each
// node answers for itself, so a listing needs no quorum.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"

namespace aspen::inspect {

// capi/api/inspect.toml documents the fields.
struct Row {
  uint32_t id = 0;
  uint32_t parent = 0;
  std::string kind, name, object, store;
  DurationNs age = 0;
  DurationNs time_left = 0;
  std::string awaits;
  uint64_t task = 0;
  std::optional<NodeId> caller;
  NodeId node;
  std::string host, program;
  uint32_t pid = 0;
};

class Inspector : public module::Module {
 public:
  virtual rt::Task<Result<std::vector<Row>>> inspect(rt::Cx& cx, std::string of, bool engine) = 0;
};

}  // namespace aspen::inspect
