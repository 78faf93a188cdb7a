// Counters, sequences and rate limiters as a node's operations. capi/api/number.toml documents them.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/coord/client.h"

namespace aspen::coord {

struct Number {
  int64_t value = 0;
};

struct RateDecision {
  bool allowed = false;
  DurationNs retry_after = 0;
};

class Numbers final : public module::Module {
 public:
  explicit Numbers(Client& client) : client_(client) {}

  module::Counters status() const override {
    return {{"sequences", blocks_.size()}, {"rate_limited", rate_limited_}};
  }

  rt::Task<Result<Number>> add(rt::Cx& cx, std::string name, int64_t delta);
  rt::Task<Result<Number>> set(rt::Cx& cx, std::string name, int64_t value);
  rt::Task<Result<Number>> get(rt::Cx& cx, std::string name);
  rt::Task<Result<>> erase(rt::Cx& cx, std::string name);

  rt::Task<Result<Number>> next(rt::Cx& cx, std::string name, uint32_t block_size);
  rt::Task<Result<Number>> reserve(rt::Cx& cx, std::string name, uint32_t count);

  rt::Task<Result<>> take(rt::Cx& cx, std::string name, DurationNs interval, uint32_t count, uint32_t burst);
  rt::Task<Result<RateDecision>> try_take(rt::Cx& cx, std::string name, DurationNs interval, uint32_t count,
                                          uint32_t burst);

 private:
  struct Block;

  rt::Task<Result<Number>> run(rt::Cx& cx, Step step);

  Client& client_;
  std::map<std::string, std::shared_ptr<Block>> blocks_;
  uint64_t rate_limited_ = 0;
};

}  // namespace aspen::coord
