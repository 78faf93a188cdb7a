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

#include "capi/calls/arguments.h"
#include "capi/calls/publish_buffer.h"
#include "capi/calls/reads.h"
#include "capi/calls/records.h"
#include "capi/calls/same_store.h"
#include "capi/node_handle.h"
#include "capi/options.h"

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
  // The engine's number for it. A thread that has closed a call's stream gets rpc::kLeftStream, which is 0.
  uint64_t id() const { return closed_ && reader_left_ == std::this_thread::get_id() ? 0 : handle_.id; }
  bool forked() const { return process_ != this_process(); }
  void close();
  bool closed() const { return closed_; }
  const std::shared_ptr<Reads>& reads() const { return reads_; }

 private:
  const ModuleHandle handle_;
  const uint32_t process_ = this_process();
  std::atomic<bool> closed_ = false;
  std::atomic<std::thread::id> reader_left_;
  const std::shared_ptr<Reads> reads_ = std::make_shared<Reads>();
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
  node::Node* node;  // outlives its callbacks
  const char* name;
  bool waits;
  bool read_only;
  bool reads = false;           // an empty batch is the end of its stream
  bool ends_with_node = false;  // of the handle that it reads or opens

  void fail(Error error) const;
  void succeed() const;
  void succeed(Plain, Bytes reply) const;
  void succeed(const HandleKind* kind, uint64_t id, std::string_view object) const;
  template <typename Value, typename Record>
  void succeed(Exporter<Value, Record> exporter, std::vector<Value> values) const {
    state->pending_result().ended = reads && values.empty();
    state->pending_result().records =
        std::make_shared<ExportedRecords<Value, Record>>(std::move(values), exporter);
    succeed();
  }
  template <typename Value, typename Record>
  void succeed(Exporter<Value, Record> exporter, Value value) const {
    using Exported = ExportedRecord<Value, Record>;
    state->pending_result().records =
        std::allocate_shared<Exported>(rt::HandedAllocator<Exported>(), std::move(value), exporter);
    succeed();
  }
};

// The arguments of a call, with the node or handle that it is made on.
class ModuleTarget : public Arguments {
 public:
  explicit ModuleTarget(aspen_node_t* node);
  explicit ModuleTarget(OpenHandle* handle);
  uint64_t handle_id() const { return handle_ != nullptr ? handle_->id() : 0; }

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

// The part of an operation that depends only on its result.
template <typename T, typename As>
class ResultOperation : public node::Operation {
 public:
  ResultOperation(ModuleCompletion&& completion, As as) : completion_(std::move(completion)), as_(as) {}

  void finish(Result<> outcome) final {
    ordered_ = nullptr;
    if (!outcome) return completion_.fail(std::move(outcome).error());
    if constexpr (std::is_void_v<T>) {
      completion_.succeed();
    } else if constexpr (std::is_same_v<As, const HandleKind*>) {
      completion_.succeed(as_, **value_, about.object.view());
    } else {
      completion_.succeed(as_, **std::move(value_));
    }
  }

 protected:
  module::Ordered<T> ordered_;
  std::optional<Result<T>> value_;

 private:
  ModuleCompletion completion_;
  As as_;
};

// One allocation holds a call's arguments and its result. `Call` is either `call(modules, inputs)`, which
// returns an Ordered<T>, or `call(modules, inputs, cx)`, which is the task.
template <typename T, typename As, typename Call, typename Inputs>
class MethodOperation final : public ResultOperation<T, As> {
 public:
  MethodOperation(ModuleCompletion&& completion, As as, Call call, Inputs&& inputs)
      : ResultOperation<T, As>(std::move(completion), as), call_(call), inputs_(std::move(inputs)) {}

  void prepare(const node::Target& target, uint64_t /*id*/) override {
    if constexpr (kOrdered) this->ordered_ = call_(*target.store.modules, inputs_);
  }
  rt::Task<Result<>> run(const node::Target& target, rt::Cx& cx) override {
    if constexpr (kOrdered) {
      return node::store_value<T>(this->ordered_(cx), this->value_);
    } else {
      return node::store_value<T>(call_(*target.store.modules, inputs_, cx), this->value_);
    }
  }

 private:
  static constexpr bool kOrdered = std::invocable<Call, module::ModuleSet&, Inputs&>;

  Call call_;
  Inputs inputs_;
};

class ModuleCall : public ModuleTarget {
 public:
  struct Traits {
    const char* name;
    bool waits = false;      // for incoming items: no default timeout, one at a time per handle
    bool inbound = false;    // those are requests, which it also gives after the handle's close
    bool read_only = false;  // its errors say "not applied"
    bool blocks = false;     // until a condition holds: no default timeout
    bool uncounted = false;  // against the limit of operations in flight
    bool essential = false;  // as node::Operation's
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
    timeout_ns_ = all.timeout_ns;
    if (node_ != nullptr) set_error(check_timeout(*node_, timeout_ns_));
    if (!traits_.waits && !traits_.blocks && timeout_ns_ <= 0) timeout_ns_ = traits_.default_timeout;
    return all;
  }

  // Names its object for the inspector; otherwise that is its handle's. NULL is ignored.
  void about(std::initializer_list<const char*> parts);
  std::vector<std::string> about_all(std::vector<std::string> names);

  // The stream that it opens has an end of its own, so the node's close cuts it short.
  void set_finite(bool finite) { finite_ = finite; }

  // Both return the status of the C function.
  template <typename T, typename M, typename... Parameters, typename Inputs, typename As>
  int32_t submit(module::Ordered<T> (M::*method)(Parameters...), Inputs inputs, As as) {
    const auto begin = [method](module::ModuleSet& modules, Inputs& kept) {
      return call_method(modules, method, kept);
    };
    return start<T>(as, begin, inputs);
  }
  template <typename T, typename M, typename... Parameters, typename Inputs, typename As>
  int32_t submit(rt::Task<Result<T>> (M::*method)(rt::Cx&, Parameters...), Inputs inputs, As as) {
    const auto run = [method](module::ModuleSet& modules, Inputs& kept, rt::Cx& cx) {
      return call_method(modules, method, kept, cx);
    };
    return start<T>(as, run, inputs);
  }
  // Like submit(), and renews the channel's allowance in the node's PublishBuffer.
  using PublishInputs = std::tuple<std::string, std::vector<Bytes>, channel::PublishOptions>;
  using PublishMethod = module::Ordered<> (channel::Channels::*)(std::string, std::vector<Bytes>,
                                                                 channel::PublishOptions);
  int32_t submit_publish(PublishMethod method, PublishInputs&& inputs, Plain as);
  // Like submit(), for what concerns the last batch that the program has seen. While the handle keeps a later
  // one, an ack has nothing to do, and a nack is refused.
  template <typename Method, typename Inputs>
  int32_t submit_ack(Method method, Inputs inputs, Plain /*as*/) {
    return submit_for_last_batch(method, inputs, {});
  }
  template <typename Method, typename Inputs>
  int32_t submit_nack(Method method, Inputs inputs, Plain /*as*/) {
    return submit_for_last_batch(
        method, inputs,
        fail(Code::INVALID_ARGUMENT,
             "nack is for the last message of a reliable queue group, before the next read"));
  }
  // Like submit(), for a stream that advances only while it is read (reads.h).
  template <typename T, typename M, typename As>
  int32_t submit_fetch(rt::Task<Result<T>> (M::*method)(rt::Cx&, uint64_t), std::tuple<uint64_t> inputs,
                       As as) {
    const auto run = [method](module::ModuleSet& modules, decltype(inputs)& kept, rt::Cx& cx) {
      return call_method(modules, method, kept, cx);
    };
    if (node_ != nullptr && Reads::FollowUp::is_needed(timeout_ns_)) {
      follow_up_ = std::make_unique<Reads::FollowUp>();
      follow_up_->node = node_->node.get();
      follow_up_->fetch = std::make_unique<MethodOperation<T, As, decltype(run), decltype(inputs)>>(
          completion_of(follow_up_->read), as, run, std::tuple(inputs));
      follow_up_->fetch->about.object.append(handle_->get().object);
    }
    return start<T>(as, run, inputs);
  }
  // Like submit(), for a read of the request of one of a service's calls.
  template <typename T, typename M, typename As>
  int32_t submit_receive(rt::Task<Result<T>> (M::*method)(rt::Cx&, uint64_t, uint64_t),
                         std::tuple<uint64_t, uint64_t> inputs, As as) {
    stream_ = std::get<1>(inputs);
    const auto run = [method, reads = reads()](module::ModuleSet& modules, decltype(inputs)& kept,
                                               rt::Cx& cx) {
      reads->sweep([&](uint64_t call) { return !modules.get<M>().is_running(std::get<0>(kept), call); });
      return call_method(modules, method, kept, cx);
    };
    return start<T>(as, run, inputs);
  }
  // Like submit(), for a take from a queue. If the program never sees the items, they go back.
  template <typename T, typename M, typename... Parameters, typename Inputs, typename Value, typename Record>
  int32_t submit_take(rt::Task<Result<T>> (M::*method)(rt::Cx&, Parameters...), Inputs inputs,
                      Exporter<Value, Record> as) {
    undo_ = [name = std::get<0>(inputs)](node::Node& node, const OpResult& result) {
      std::vector<std::string> receipts;
      for (const Record* item : static_cast<const RecordList<Record>&>(*result.records).pointers)
        receipts.emplace_back(item->receipt);
      node.post([name, receipts](module::ModuleSet& modules) { modules.get<M>().give_back(name, receipts); });
    };
    return submit(method, std::move(inputs), as);
  }

 private:
  std::shared_ptr<Reads> reads() const { return handle_ != nullptr ? handle_->reads() : nullptr; }

  template <typename Method, typename Inputs>
  int32_t submit_for_last_batch(Method method, Inputs& inputs, const Result<>& otherwise) {
    const auto begin = [method, otherwise, reads = reads()](module::ModuleSet& modules, Inputs& kept) {
      return reads->holds_unseen() ? module::ready<void>(otherwise) : call_method(modules, method, kept);
    };
    return start<void>(Plain{}, begin, inputs);
  }

  ModuleCompletion completion_of(std::shared_ptr<OpState> state) const;
  // Makes the operation unless the call is malformed. Empty if the engine is not to be asked.
  std::optional<ModuleCompletion> admit();

  void enqueue(const std::shared_ptr<OpState>& state, std::unique_ptr<node::Operation> operation);

  // Moves from `inputs`.
  template <typename T, typename As, typename Call, typename Inputs>
  int32_t start(As as, Call call, Inputs& inputs) {
    if (node_ != nullptr)
      std::apply([&](const auto&... each) { (set_error(check_store(*node_, each)), ...); }, inputs);
    std::optional<ModuleCompletion> admitted = admit();
    if (!admitted) return malformed() ? ASPEN_INVALID_ARGUMENT : ASPEN_OK;
    const std::shared_ptr<OpState> state = admitted->state;
    enqueue(state, std::unique_ptr<node::Operation>(new MethodOperation<T, As, Call, Inputs>(
                       *std::move(admitted), as, call, std::move(inputs))));
    return ASPEN_OK;
  }

  Traits traits_;
  aspen_cq_t* queue_;
  uint64_t tag_;
  aspen_op_t** op_;
  int64_t timeout_ns_ = 0;
  bool finite_ = false;
  std::optional<uint64_t> stream_;  // of the handle, which it reads
  std::unique_ptr<Reads::FollowUp> follow_up_;
  OpState::Undo undo_;
  node::ObjectLabel object_;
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
