// A client and two hosts beside a settled cluster, and what the client expects of them (drills.h).
//
// Each host serves `work`, subscribes to `news` and is in the queue group of `tasks`. An expectation that
// fails or takes longer than its limit is the world's violation, and then all later ones do nothing.
//
// Thread safety: none.
#pragma once

#include <deque>

#include "core/lab/workloads/visit.h"
#include "core/modules/rpc/rpc.h"

namespace aspen::lab::liveness {

// A few round trips.
inline constexpr DurationNs kPrompt = 200 * kMillisecond;

class Stage {
 public:
  struct Worker {
    Machine* machine = nullptr;
    NodeId id;
    bool hangs = false;  // its handlers take calls and never answer
    size_t calls = 0;
    std::map<std::string, std::vector<Bytes>> messages;  // by channel
  };
  using Pending = std::shared_ptr<std::optional<Result<>>>;

  Stage(World& world, Cluster& cluster, Machine::Transport transport);

  Machine& add_machine();
  Machine& follower();
  void cut(const Machine& from, const Machine& to) { world.network().cut(from.address(), to.address()); }
  void separate(const Machine& a, const Machine& b) {
    world.network().partition({a.address()}, {b.address()});
  }
  // The cluster's and these.
  std::vector<Machine*> machines();

  void require(bool holds, std::string_view what);
  void await(std::string_view what, DurationNs limit, const std::function<bool()>& done);
  Pending begin(Machine& at, VisitBody body);
  void expect(std::string_view what, DurationNs limit, const Pending& pending, Code code = Code::OK);

  // These begin on the client, unless a machine is given.
  Pending put(Machine* at = nullptr);
  Pending call(rpc::CallOptions options = {}, Machine* at = nullptr, size_t bytes = 0);
  // Publishes so many messages, and flushes.
  Pending publish(const std::string& channel, size_t count, Machine* at = nullptr);
  // A call that is abandoned: by a cancel, or as a stream that is closed.
  Pending call_impatiently(bool streams, const rpc::CallOptions& options = {},
                           DurationNs patience = kPrompt / 2);

  // A call and a stream that run on the first host until finish_calls().
  void start_calls();
  void finish_calls(DurationNs limit, Code code = Code::OK);
  // A call that the first host holds, and that may be repeated at the second.
  Pending start_repeatable_call();
  void take_lock();
  void expect_lock_held();
  // One watch for each member.
  void open_watches();
  // A put ends and all watches tell of it.
  void expect_watched_put(DurationNs limit);
  // Both hosts have all that was published on `news`, in order.
  void expect_news(DurationNs limit);

  World& world;
  Cluster& cluster;
  Random random;
  const bool over_quic;
  Machine* client = nullptr;
  std::array<Worker, 2> hosts;

 private:
  rt::Task<Result<>> serve(rt::Cx& cx, Visit at, Worker& host);
  rt::Task<Result<>> handle(rt::Cx& cx, Visit at, Worker& host, uint64_t service, rpc::Request request);
  rt::Task<Result<>> consume(rt::Cx& cx, Visit at, Worker& host, std::string channel, std::string group);

  size_t ready_ = 0;
  bool holding_ = false;
  std::vector<Pending> running_;
  uint64_t lock_token_ = 0;
  uint64_t written_ = 0;
  std::deque<uint64_t> watched_;  // the last revision of each watch
  std::map<std::string, std::vector<Bytes>> published_;
  std::deque<Machine> machines_;  // last: their tasks use the rest
};

}  // namespace aspen::lab::liveness
