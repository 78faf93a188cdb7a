// One run of a guest, for a job or a call. Its instance and that one's descendants are the actors of a system
// of their own, so they can reach no other run. All end when the first instance does.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/wasm/grant.h"
#include "core/modules/wasm/sandbox.h"
#include "core/modules/wasm/wasm.h"

namespace aspen::wasm {

// What a host's guests use. It outlives them.
struct Facilities {
  module::ModuleSet& modules;
  const UserStore& store;
  Sandbox sandbox;
  Grant ceiling;
  std::vector<Directory> directories;
  std::string pool;
  rt::Region& background;
};

// What a guest logs, cut and escaped, up to kLogLinesMax lines.
class GuestLog {
 public:
  using Sink = std::function<void(const std::string&)>;

  // Without a sink, lines go to the node's log under `name`.
  explicit GuestLog(std::string_view name, Sink sink = nullptr) : name_(name), sink_(std::move(sink)) {}
  void add(BytesView line);

 private:
  std::string_view name_;
  Sink sink_;
  size_t lines_ = 0;
};

// `name` labels the metrics. `fuel` is set also after a failure. Errors: PERMISSION_DENIED; those of Sandbox
// and Instance::resume. A job with rights has `secrets`, as NAME=VALUE, which only the first instance gets.
rt::Task<Result<Output>> run_guest(rt::Cx& cx, Facilities& facilities, std::string_view name,
                                   RunRequest request, GuestLog log, uint64_t& fuel,
                                   std::optional<std::vector<std::string>> secrets = {});

}  // namespace aspen::wasm
