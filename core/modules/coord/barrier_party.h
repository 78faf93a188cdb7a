// One party of a barrier (barrier_rules.h). After a failed wait, its next wait joins the new generation.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/coord/client.h"

namespace aspen::coord {

class BarrierParty {
 public:
  BarrierParty(Client& client, std::string name, uint32_t parties, DurationNs ttl)
      : client_(client), name_(std::move(name)), parties_(parties), ttl_(ttl) {}

  rt::Task<Result<>> join(rt::Cx& cx);
  // Returns the round, from 1. Concurrent calls each count as an arrival. Errors: BARRIER_BROKEN.
  rt::Task<Result<uint64_t>> wait(rt::Cx& cx);
  // Pending waits end with CANCELLED.
  void close();

 private:
  rt::Task<Result<Bytes>> send(rt::Cx& cx, Hold& hold, uint64_t generation);

  Client& client_;
  std::string name_;
  uint32_t parties_;
  DurationNs ttl_;
  std::unique_ptr<Hold> membership_;
  uint64_t generation_ = 0;  // 0: it has to join
  std::vector<Hold*> pending_;
  bool closed_ = false;
};

}  // namespace aspen::coord
