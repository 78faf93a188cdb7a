// The events that one node has for one daemon, without I/O.
//
// Events are numbered and sent in a window. Each names the unfinished event before it, which the host must
// accept first, so order survives retries and an abandoned event blocks nothing. After any refusal the outbox
// stalls until the driver has looked the host up and calls resume(), which starts again from the oldest
// event.
//
// Invariants: an event that may have been applied is never sent in another session or to another life.
// Thread safety: none.
#pragma once

#include <map>

#include "core/modules/daemon/protocol.h"

namespace aspen::daemon {

class Outbox {
 public:
  using Done = std::move_only_function<void(Result<Bytes>)>;

  // `session` is random. `label` names the daemon in errors.
  Outbox(std::string label, uint64_t session) : label_(std::move(label)), session_(session) {}

  // Returns the sequence number. Errors: OVERLOADED.
  Result<uint64_t> add(Bytes data, bool wants_reply, Done done, Envelope envelope = {});
  // Fails the unfinished events from `first` to `last`, each saying whether it may have been applied.
  void reject(uint64_t first, uint64_t last, const Error& why);

  // The next event to transmit, if the window allows one. With `hold_calls`, a call waits unless an event
  // without a reply is behind it.
  std::optional<Event> next(bool hold_calls = false);
  void set_deadline(uint64_t sequence, TimeNs deadline);
  // Requires: the event is unfinished.
  TimeNs deadline(uint64_t sequence) const { return events_.at(sequence).deadline; }
  // Refuses the next calls while they have too little time for `latency`, if a newer one can take their turn.
  void shed(TimeNs now, DurationNs latency);
  // The host has refused nothing for a while.
  void open_window() { window_bytes_ = kWindowBytes; }
  void answered(uint64_t sequence, Answer answer);
  // Gives up on the answers that are outstanding; the driver must not deliver them later.
  void stall();
  // The daemon's log has reached `position`. Requires: nothing is in flight.
  void resume(uint64_t life, uint64_t epoch, uint64_t position = 0);

  bool empty() const { return events_.empty(); }
  bool has_unsent() const { return events_.size() > flying_; }
  bool stalled() const { return stalled_; }
  size_t in_flight() const { return flying_; }
  uint64_t last_added() const { return last_added_; }
  // Requires: the event is unfinished.
  bool needs_headers(uint64_t sequence) const { return events_.at(sequence).envelope.needs_headers; }
  // The unfinished events for which that holds.
  std::vector<uint64_t> needing_headers() const;
  // The life that the daemon must have, or 0. Requires: the event is unfinished.
  uint64_t life_wanted(uint64_t sequence) const { return events_.at(sequence).envelope.life; }
  // The unfinished events up to `last` that are for another life.
  std::vector<uint64_t> not_for(uint64_t life, uint64_t last) const;

 private:
  struct Pending {
    Bytes data;
    bool wants_reply;
    Done done;
    Envelope envelope;
    TimeNs deadline = kNever;
    bool flying = false;
    bool maybe_applied = false;  // by an earlier transmission
    uint64_t sent_after = 0;     // a position that the log had reached before that one

    size_t size() const { return data.size() + headers_cost(envelope.headers); }
  };
  using Events = std::map<uint64_t, Pending>;

  void land(Pending& event, bool maybe_applied);
  void complete(Events::iterator event, Result<Bytes> result);
  void begin_session(uint64_t since, const Error& why);

  std::string label_;
  uint64_t session_;
  uint64_t since_ = 0;
  uint64_t life_ = 0;
  uint64_t epoch_ = 0;
  uint64_t position_ = 0;
  std::optional<Expired> expired_;
  bool stalled_ = true;
  Events events_;
  uint64_t last_added_ = 0;
  uint64_t last_sent_ = 0;
  size_t bytes_ = 0;
  uint64_t last_without_reply_ = 0;
  size_t window_bytes_ = kWindowBytes;
  size_t flying_ = 0;
  size_t flying_bytes_ = 0;
};

}  // namespace aspen::daemon
