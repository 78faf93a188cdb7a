// What each logged input did the first time, without I/O.
//
// Outcomes that were read from the store are what a replay is checked against. New ones wait here until they
// are stored, and until then the input's outputs must not leave the host.
//
// Thread safety: none.
#pragma once

#include <list>
#include <map>

#include "core/modules/daemon/rows.h"

namespace aspen::daemon {

inline bool is_output(const Effect& effect) {
  return effect.kind == EffectKind::publish || effect.kind == EffectKind::send;
}

// Requires: `effects` is empty if `result` is an error.
Outcome outcome_of(const Result<Bytes>& result, const std::vector<Effect>& effects);

// In rising order of weight.
enum class Difference : uint8_t { none, reply, effects, stopped_raising, raises };
Difference compare(const Outcome& first, const Outcome& again);
// To follow "event 7 ".
const char* to_string(Difference difference);

// Pairs the outputs of a replay with those of the first run that had the same destination and data, and then
// the rest by destination alone, in order. Returns the sequence number and the index in `again.outputs` of
// each pair, by sequence number.
std::map<uint64_t, size_t> match_outputs(const Outcome& first, const Outcome& again);

class History {
 public:
  // Ignores the positions up to `processed`.
  void expect(Outcomes stored, uint64_t processed);
  // The last position whose outcome was read.
  uint64_t known() const { return known_; }
  bool has(uint64_t position) const { return expected_.contains(position); }
  std::optional<Outcome> take(uint64_t position);

  // Requires: positions rise.
  void add(uint64_t position, Outcome outcome, TimeNs store_by);
  // When the next write has to begin; kNever if there is nothing to store.
  TimeNs due() const { return due_; }
  void hurry() { due_ = due_ == kNever ? kNever : 0; }
  // The next row to write; may be empty. Requires: the row before is committed.
  Outcomes seal();
  void commit();

  // The inputs and the outputs up to these may be shown to others.
  uint64_t stored_position() const;
  uint64_t stored_sequence() const;

 private:
  std::map<uint64_t, Outcome> expected_;
  uint64_t known_ = 0;
  std::list<std::pair<uint64_t, Outcome>> unstored_;  // by position
  size_t sealed_ = 0;                                 // of those
  TimeNs due_ = kNever;
};

}  // namespace aspen::daemon
