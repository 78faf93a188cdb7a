// The plug-ins of one node. The engine thread keeps their state; their code runs on worker threads, one for
// each running call, and may block. capi/api/plugin.toml documents the operations.
//
// Invariants: a plug-in's methods run only between its start and its stop, and stop runs once after each
// start that succeeded.
// Requires: stop_all() has ended before the node closes, if a Loader has made a Library.
// Thread safety: none; the engine thread.
#pragma once

#include <set>

#include "core/modules/plugin/library.h"

namespace aspen::plugin {

struct CallOptions {
  bool load = false;
  DurationNs duration_max = 0;
  std::string base = working_directory();  // of relative paths; read on the caller's thread
};

class Plugins final : public module::Module {
 public:
  // `loop` is null in a simulation, which has no plug-ins.
  Plugins(const module::Context& context, rt::Loop* loop) : context_(context), loop_(loop) {}

  module::Counters status() const override;

  void set_loader(Loader loader);
  // Stops the plug-ins, last started first, and refuses further ones. `done` gets the first failure.
  void stop_all(std::move_only_function<void(Result<>)> done);

  rt::Task<Result<Info>> load(rt::Cx& cx, std::string name, LoadOptions options);
  rt::Task<Result<>> unload(rt::Cx& cx, std::string name);
  rt::Task<Result<Body>> call(rt::Cx& cx, std::string target, Bytes request, bool json, CallOptions options);
  rt::Task<Result<uint64_t>> call_stream(rt::Cx& cx, std::string target, Bytes request, bool json,
                                         CallOptions options);
  rt::Task<Result<std::vector<Body>>> next_parts(rt::Cx& cx, uint64_t stream);
  void close_stream(uint64_t stream);

 private:
  enum class Phase : uint8_t { starting, running, stopping, ended };
  struct Instance {
    std::string name;    // the alias, if it has one
    std::string plugin;  // its own
    LoadOptions options;
    std::unique_ptr<Library> library;
    Phase phase = Phase::starting;
    uint64_t started = 0;                        // its place among the starts that succeeded
    std::set<std::shared_ptr<Call>> calls = {};  // whose code runs
    Result<> stopped = {};
  };
  struct Stream {
    Stream(rt::Executor& executor, std::shared_ptr<Call> call, std::function<void()> expire)
        : call(std::move(call)), deadline(executor, std::move(expire)) {}
    std::shared_ptr<Call> call;
    rt::Timer deadline;
  };
  using Shared = std::shared_ptr<Instance>;

  Shared find(const std::string& name) const;
  // Runs `code` on a worker thread, and then `returned` here with its result.
  void run(const Shared& instance, const std::shared_ptr<Call>& call, std::function<Result<>()> code,
           std::function<void(const Result<>&)> returned = {});
  rt::Task<Result<Info>> start_instance(rt::Cx& cx, Shared instance);
  rt::Task<Result<std::shared_ptr<Call>>> begin_call(rt::Cx& cx, std::string target, Body request,
                                                     CallOptions options, bool as_stream);
  rt::Task<Result<>> stop_instance(rt::Cx& cx, Shared instance, Error why);
  void end(Instance& instance);

  module::Context context_;
  rt::Loop* loop_;
  Loader loader_;
  bool closing_ = false;
  uint64_t last_id_ = 0;
  std::map<std::string, Shared> instances_;
  std::map<uint64_t, Stream> streams_;
  rt::Notify changed_;  // an instance's phase, or its calls
  std::optional<rt::BlockingPool> workers_;
};

}  // namespace aspen::plugin
