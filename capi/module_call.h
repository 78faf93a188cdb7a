// What the generated C functions (*_gen.cc) are built on: from checked arguments to a method of a module on
// the engine thread, and from its result to the completed operation.
//
//   ModuleCall in({.name = "daemon_stop"}, node, queue, tag, op);
//   in.options(options);
//   return in.submit(&Daemons::stop_daemon, std::tuple{in.text("name", name)}, Plain{});
//
// Invariants: the engine thread never holds a strong reference to a NodeHandle, whose destructor joins that
// thread. An engine handle has one owner that closes it: first its operation, then an OpenHandle.
#pragma once

#include <tuple>

#include "capi/arguments.h"
#include "capi/node_handle.h"
#include "capi/options.h"
#include "capi/publish_buffer.h"
#include "capi/records.h"

namespace aspen::channel {
struct PublishOptions;
}  // namespace aspen::channel

namespace aspen::capi {

struct HandleKind {
  const char* name;
  void (*close)(module::ModuleSet& modules, uint64_t id);
};

template <typename M, void (M::*Close)(uint64_t)>
void close_with(module::ModuleSet& modules, uint64_t id) {
  (modules.get<M>().*Close)(id);
}

// A handle that the program has taken. Thread safety: any thread but the engine's.
class OpenHandle {
 public:
  explicit OpenHandle(ModuleHandle handle);
  ~OpenHandle() { close(); }
  OpenHandle(const OpenHandle&) = delete;
  OpenHandle& operator=(const OpenHandle&) = delete;

  const ModuleHandle& get() const { return handle_; }
  bool forked() const { return process_ != this_process(); }
  void close();
  // Makes `state` the handle's one pending wait; false if there is another that was not cancelled.
  bool begin_wait(const std::shared_ptr<OpState>& state);

 private:
  const ModuleHandle handle_;
  const uint32_t process_ = this_process();
  std::atomic<bool> closed_ = false;
  std::mutex mutex_;
  std::weak_ptr<OpState> waiting_;  // guarded by mutex_
};

template <typename Handle>
Handle* take_handle(aspen_op_t* op, const HandleKind& kind) {
  auto handle = op != nullptr ? op->state->take_handle(kind) : std::nullopt;
  return handle ? new Handle(*std::move(handle)) : nullptr;
}

// The result is nothing, or bytes for aspen_op_reply.
struct Plain {};

// The engine's end of an operation. The first argument of succeed() selects how C sees the value.
struct ModuleCompletion {
  std::shared_ptr<OpState> state;
  std::weak_ptr<NodeHandle> owner;
  node::Node* node;  // outlives its callbacks
  const char* name;
  bool waits;
  bool read_only;

  void fail(Error error) const;
  void succeed(OpResult&& result = {}) const;
  void succeed(Plain, Bytes reply) const;
  void succeed(const HandleKind* kind, uint64_t id) const;
  template <typename Value, typename Record>
  void succeed(Exporter<Value, Record> exporter, std::vector<Value> values) const {
    OpResult result;
    result.records = std::make_shared<ExportedRecords<Value, Record>>(std::move(values), exporter);
    succeed(std::move(result));
  }
  template <typename Value, typename Record>
  void succeed(Exporter<Value, Record> exporter, Value value) const {
    OpResult result;
    result.records = std::make_shared<ExportedRecord<Value, Record>>(std::move(value), exporter);
    succeed(std::move(result));
  }
};

// The arguments of a call, with the node or handle that it is made on.
class ModuleTarget : public Arguments {
 public:
  explicit ModuleTarget(aspen_node_t* node);
  explicit ModuleTarget(OpenHandle* handle);
  uint64_t handle_id() const { return handle_ != nullptr ? handle_->get().id : 0; }

 protected:
  std::shared_ptr<NodeHandle> node_;  // null if the target is unusable or the handle's node was freed
  OpenHandle* handle_ = nullptr;
};

// Calls `method`, moving the elements of `inputs` into its last parameters.
template <typename M, typename Method, typename Inputs, typename... First>
auto call_method(module::ModuleSet& modules, Method M::* method, Inputs& inputs, First&... first) {
  return std::apply([&](auto&... each) { return (modules.get<M>().*method)(first..., std::move(each)...); },
                    inputs);
}

class ModuleCall : public ModuleTarget {
 public:
  struct Traits {
    const char* name;
    bool waits = false;      // for incoming items: no default timeout, one at a time per handle
    bool read_only = false;  // its errors say "not applied"
    bool blocks = false;     // until a condition holds: no default timeout
    bool uncounted = false;  // against the limit of operations in flight
    int64_t default_timeout = kCallTimeoutDefault;
  };

  template <typename Target>
  ModuleCall(Traits traits, Target* target, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op)
      : ModuleTarget(target), traits_(traits), queue_(queue), tag_(tag), op_(op) {}

  // Takes the timeout. Fields that the caller's version of the struct lacks are zero.
  template <typename Options>
  Options options(const Options* given) {
    Options all;
    if (!read_options(given, &all, offsetof(Options, timeout_ns) + sizeof all.timeout_ns))
      set_malformed("options");
    timeout_ns_ = duration("timeout_ns", all.timeout_ns);
    if (!traits_.waits && !traits_.blocks && timeout_ns_ <= 0) timeout_ns_ = traits_.default_timeout;
    return all;
  }

  // Both return the status of the C function.
  template <typename T, typename M, typename... Parameters, typename Inputs, typename As>
  int32_t submit(module::Ordered<T> (M::*method)(Parameters...), Inputs inputs, As as) {
    node::Node::Begin<T> begin = [method, inputs = std::move(inputs)](module::ModuleSet& modules) mutable {
      return call_method(modules, method, inputs);
    };
    return start<T>(as, &node::Node::call<T>, std::move(begin));
  }
  template <typename T, typename M, typename... Parameters, typename Inputs, typename As>
  int32_t submit(rt::Task<Result<T>> (M::*method)(rt::Cx&, Parameters...), Inputs inputs, As as) {
    node::Node::Run<T> run = [method, inputs = std::move(inputs)](module::ModuleSet& modules,
                                                                  rt::Cx& cx) mutable {
      return call_method(modules, method, inputs, cx);
    };
    return start<T>(as, &node::Node::run<T>, std::move(run));
  }
  // Like submit(), but tries the node's PublishBuffer first.
  using PublishInputs = std::tuple<std::string, std::vector<Bytes>, channel::PublishOptions>;
  using PublishMethod = module::Ordered<> (channel::Channels::*)(std::string, std::vector<Bytes>,
                                                                 channel::PublishOptions);
  int32_t submit_publish(PublishMethod method, PublishInputs&& inputs, Plain as);

 private:
  // Makes the operation unless the call is malformed. Empty if the engine is not to be asked.
  std::optional<ModuleCompletion> admit();

  template <typename T, typename As, typename Submit, typename Body>
  int32_t start(As as, Submit submit, Body body) {
    std::optional<ModuleCompletion> admitted = admit();
    if (!admitted) return malformed() ? ASPEN_INVALID_ARGUMENT : ASPEN_OK;
    const std::shared_ptr<OpState> state = admitted->state;
    auto done = [as, completion = *std::move(admitted)](Result<T> result) {
      if (!result) return completion.fail(std::move(result).error());
      if constexpr (std::is_void_v<T>) {
        completion.succeed(as, Bytes());
      } else {
        completion.succeed(as, *std::move(result));
      }
    };
    cancel_with(*state, node_,
                std::invoke(submit, *node_->node, traits_.name, timeout_ns_,
                            traits_.waits || traits_.uncounted, std::move(body), std::move(done)));
    node_->publishes->seal();
    return ASPEN_OK;
  }

  Traits traits_;
  aspen_cq_t* queue_;
  uint64_t tag_;
  aspen_op_t** op_;
  int64_t timeout_ns_ = 0;
};

class ModuleAnswer : public ModuleTarget {
 public:
  using ModuleTarget::ModuleTarget;

  // `inputs` begins with the ids of the handle and the request. An answer with a bad argument fails the
  // request through M::fail, because its caller would otherwise wait for ever.
  template <typename M, typename Method, typename Inputs>
  int32_t post(Method M::* method, Inputs inputs) {
    const std::optional<Error>& refused = error();
    if (node_ != nullptr && refused) {
      node_->node->post([handle = std::get<0>(inputs), request = std::get<1>(inputs), why = refused->message](
                            module::ModuleSet& modules) { modules.get<M>().fail(handle, request, why); });
    } else if (node_ != nullptr) {
      node_->node->post([method, inputs = std::move(inputs)](module::ModuleSet& modules) mutable {
        call_method(modules, method, inputs);
      });
    }
    return refused ? static_cast<int32_t>(refused->code) : ASPEN_OK;
  }
};

}  // namespace aspen::capi
