// An instance within a run: an actor that answers its guest's host calls.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/actor/self.h"
#include "core/modules/wasm/pool_job.h"
#include "core/modules/wasm/run.h"

namespace aspen::wasm {

// What the instances of one run share.
struct Run {
  Facilities& facilities;
  GuestLog log;
  std::shared_ptr<const Compiled> code;
  Sandbox::Tank tank;
  Surroundings inherited;  // by children: no directories
  DurationNs time_limit = 0;
  uint32_t children_max = 0;
  uint32_t children = 0;
  size_t locks = 0;
  std::set<uint64_t> remote = {};  // the actors that stand for children on other hosts
  bool confined = false;           // a job with rights
};

class Process {
 public:
  Process(Run& run, Grant grant, actor::ActorId parent)
      : run_(run), grant_(std::move(grant)), parent_(parent) {}

  // The actor's body.
  rt::Task<Result<Output>> execute(actor::Self& self, Sandbox::Guest guest, std::string entry, Bytes input);
  static actor::SpawnOptions spawn_options();

 private:
  struct Taken {
    std::string queue, receipt;
    bool acked = false;
  };
  // What a handle names. It moves with a message. When its last holder drops it, a lock is released and an
  // item is returned to its queue.
  struct Resource {
    std::string blob = {};  // a digest; or:
    std::shared_ptr<const uint64_t> lock = {};
    std::shared_ptr<Taken> item = {};
  };

  rt::Task<Result<HostReply>> answer(rt::Cx& cx, HostCall call);
  Result<> authorize(const HostCall& call) const;
  rt::Task<Result<HostReply>> perform(rt::Cx& cx, HostCall call);
  Result<HostReply> info(int64_t fact) const;

  Result<HostReply> spawn(HostCall call);
  // The bodies of a child's actor.
  Result<actor::Body> child_here(Grant grant, std::string entry, Bytes input);
  Result<actor::Body> child_elsewhere(RunRequest request);
  Result<HostReply> send(HostCall call);
  rt::Task<Result<HostReply>> receive(HostCall call);

  // In process_cluster.cc.
  rt::Task<Result<HostReply>> use_cluster(rt::Cx& cx, HostCall call);
  rt::Task<Result<HostReply>> use_handle(rt::Cx& cx, HostCall call);
  Result<> check_handles() const;
  int64_t keep(Resource resource);

  // In process_data.cc.
  rt::Task<Result<HostReply>> read_range(rt::Cx& cx, HostCall call);
  rt::Task<Result<HostReply>> transact(rt::Cx& cx, HostCall call);
  rt::Task<Result<HostReply>> use_queue(rt::Cx& cx, HostCall call);
  rt::Task<Result<HostReply>> use_jobs(rt::Cx& cx, HostCall call);
  rt::Task<Result<HostReply>> use_log(rt::Cx& cx, HostCall call);

  Run& run_;
  const Grant grant_;
  const actor::ActorId parent_;
  actor::Self* self_ = nullptr;
  std::map<int64_t, Resource> handles_;
  int64_t last_handle_ = 0;
  struct {
    int64_t sender = 0, tag = 0, handle = 0;
  } received_;
};

}  // namespace aspen::wasm
