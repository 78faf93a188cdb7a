// The writing side of a bus handle: numbers events, applies the overflow policy, and sends each shard's
// batches until the back end has acknowledged them.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/module.h"
#include "core/modules/bus/outbox.h"
#include "core/modules/bus/types.h"
#include "core/rt/event.h"
#include "core/rt/notify.h"

namespace aspen::bus {

class Producer : public std::enable_shared_from_this<Producer> {
 public:
  // `on_stored` is called after each acknowledged batch.
  Producer(std::string name, const OpenOptions& options, Layout layout, std::function<void()> on_stored);

  // After close(), returns when the outbox is empty or kDrainTime has passed. What is left is dropped.
  rt::Task<Result<>> run(rt::Cx& cx, Backend& backend);
  void close();

  module::Ordered<> emit(std::vector<Bytes> events, EmitOptions options);
  module::Ordered<> flush();
  Statistics statistics() const;

 private:
  struct Emit {
    std::vector<Bytes> events;
    EmitOptions options;
    uint64_t bytes = 0;
    uint64_t ticket = 0;
    Result<> result = {};
    rt::Event done = {};
  };
  struct Writer {
    rt::Notify work;
    std::optional<Error> error;  // of the last attempt
  };

  Result<> check(Emit& emit) const;
  Result<> admit(Emit& emit);
  void admit_waiting();
  rt::Task<Result<>> write(rt::Cx& cx, Backend& backend, uint32_t shard);
  rt::Task<Result<>> wait_until_stored(rt::Cx& cx, uint64_t ticket);
  const Error* last_error() const;
  Error overflow_error() const;
  void note_dropped(uint64_t count);
  void note_duplicates(uint64_t count);

  const std::string name_;
  const Overflow overflow_;
  const bool persistent_;
  const bool reports_duplicates_;
  const size_t event_bytes_max_;
  const std::function<void()> on_stored_;
  Outbox outbox_;
  std::deque<Writer> writers_;
  std::map<uint64_t, Emit*> waiting_;  // for space, by ticket
  uint64_t last_ticket_ = 0;
  uint64_t last_sequence_ = 0;
  Statistics counts_;
  rt::Notify changed_;  // for flushes
  rt::Event closing_;
  bool ended_ = false;
};

}  // namespace aspen::bus
