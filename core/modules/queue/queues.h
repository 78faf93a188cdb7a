// A node's access to queues and its workers. capi/api/queue.toml documents the operations.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/activity.h"
#include "core/module/usage.h"
#include "core/modules/coord/client.h"
#include "core/modules/queue/protocol.h"

namespace aspen::coord {
namespace queue {

class Pipeline;
class Worker;

struct PutOptions {
  DurationNs delay = 0;
  std::string key = {};
  std::string dedup_id = {};
  uint32_t attempts_max = 0;
  uint64_t items_max = 0;
  DurationNs backoff = 0;
  DurationNs dedup_window = 0;
  module::Headers headers = {};
  bool headers_optional = false;
};

struct TakeOptions {
  uint32_t count_max = 0;
  DurationNs visibility = 0;
  uint32_t attempts_max = 0;
  uint64_t items_max = 0;
  DurationNs backoff = 0;
  DurationNs dedup_window = 0;
  DurationNs attempt_timeout = 0;
  DurationNs retry_for = 0;
  std::string dead_keys = {};
};

struct Change {
  uint64_t first_id = 0;
  uint64_t items = 0;
};

struct Info {
  std::string name;
  uint64_t ready, delayed, blocked, in_flight, dead, bytes, takers, put, acked;
  uint32_t attempts_max;
  uint64_t items_max;
};

}  // namespace queue

class Queues final : public module::Module, public module::Inspected {
 public:
  using Items = std::vector<queue::Item>;

  // A node with a replica reports the queues' counts in status().
  Queues(const module::Context& context, Client& client, bool has_replica, std::function<uint64_t()> capacity)
      : context_(context), client_(client), has_replica_(has_replica), capacity_(std::move(capacity)) {}

  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;
  void list_activities(module::Activities& into) override;
  rt::Task<std::vector<module::Diagnosis>> find_problems(rt::Cx& cx, DurationNs patience) override;

  module::Ordered<queue::Change> put(const std::string& name, std::vector<Bytes> items,
                                     queue::PutOptions options);
  rt::Task<Result<Items>> take(rt::Cx& cx, std::string name, queue::TakeOptions options);
  rt::Task<Result<Items>> try_take(rt::Cx& cx, std::string name, queue::TakeOptions options);
  module::Ordered<> ack(const std::string& name, const std::vector<std::string>& receipts);
  module::Ordered<> nack(const std::string& name, const std::vector<std::string>& receipts,
                         queue::Action action, std::string reason, DurationNs delay);
  // Returns items that the program never saw. That uses no attempt.
  void give_back(const std::string& name, const std::vector<std::string>& receipts);

  rt::Task<Result<uint64_t>> work(rt::Cx& cx, std::string name, queue::TakeOptions options);
  rt::Task<Result<Items>> next_items(rt::Cx& cx, uint64_t worker);
  void finish(uint64_t worker, uint64_t token);
  void fail(uint64_t worker, uint64_t token, std::string reason);
  void reject(uint64_t worker, uint64_t token, std::string reason);
  void close_worker(uint64_t worker);
  rt::Task<Result<queue::Change>> drain_worker(rt::Cx& cx, uint64_t worker, DurationNs grace);

  // In inspection.cc.
  rt::Task<Result<queue::Info>> info(rt::Cx& cx, std::string name);
  rt::Task<Result<std::vector<queue::Info>>> list(rt::Cx& cx, std::string after);
  rt::Task<Result<Items>> peek(rt::Cx& cx, std::string name, uint64_t after, uint32_t count_max);
  rt::Task<Result<Items>> dead_letters(rt::Cx& cx, std::string name, uint64_t after);
  rt::Task<Result<queue::Change>> redrive(rt::Cx& cx, std::string name, uint64_t id);
  rt::Task<Result<queue::Change>> discard(rt::Cx& cx, std::string name, uint64_t id);
  rt::Task<Result<>> erase(rt::Cx& cx, std::string name);

 private:
  // Puts have a pipeline of their own, because a full disk refuses them but must not stop consumers.
  enum class Side : uint8_t { producer, consumer };
  using PipelinePtr = std::shared_ptr<queue::Pipeline>;

  // Use the result at once: an unused pipeline ends.
  Result<PipelinePtr> pipeline(const std::string& name, Side side);
  void answer(uint64_t worker, uint64_t token, queue::Action action, std::string reason);
  rt::Task<Result<queue::Change>> move_dead(rt::Cx& cx, std::string name, uint64_t id, bool discard);
  rt::Task<Result<>> sample(rt::Cx& cx);
  rt::Task<Result<>> configure(rt::Cx& cx, std::string name, queue::TakeOptions options);
  // Whether it has no taker, although its next item has been ready for long.
  rt::Task<Result<bool>> is_unserved(rt::Cx& cx, std::string name);

  const module::Context context_;
  Client& client_;
  const bool has_replica_;
  const std::function<uint64_t()> capacity_;
  bool stopped_ = false;
  std::map<std::pair<std::string, Side>, std::pair<PipelinePtr, rt::Join<>>> pipelines_;
  std::map<uint64_t, std::shared_ptr<queue::Worker>> workers_;
  uint64_t last_worker_ = 0;
  std::optional<rt::Join<>> sampler_;
  module::ObjectGauges sampled_{"queue"};
};

}  // namespace aspen::coord
