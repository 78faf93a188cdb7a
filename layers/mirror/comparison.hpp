// Finds the ranges in which two snapshots differ, with traffic that grows with the differences: Meyer,
// "Range-Based Set Reconciliation" (2023), in one direction.
//
// In each round the source splits the open ranges in four and describes the pieces by their fingerprints. The
// mirror answers with a verdict on each. A piece that differs stays open until the source has one entry in
// it, or the mirror none. Two fingerprints can collide; the seal then does not match, and a new salt is
// tried.
//
//   while (!source.done()) source.settle(mirror.judge(source.describe()));
#pragma once

#include "layers/mirror/snapshot.hpp"

namespace mirror {

class Comparison {
 public:
  using Span = std::pair<size_t, size_t>;  // indices of the snapshot, without the second

  explicit Comparison(const Snapshot& snapshot) : snapshot_(snapshot) {}

  bool done() const { return open_.empty() && pieces_.empty(); }
  // The source's two steps.
  string describe();
  void settle(string_view verdicts);
  // The mirror's step. Returns the verdicts.
  string judge(string_view description);
  // Ascending. The source's entries in these replace the mirror's.
  std::vector<Span> differences();

 private:
  struct Range {
    string low;
    string high;  // exclusive; empty: none
  };
  struct Piece {
    Range range;
    bool single;  // the source has at most one entry in it
  };

  Span span_of(const Range& range) const;
  std::vector<Range> next_round();

  const Snapshot& snapshot_;
  std::vector<Range> open_{Range{}};
  std::vector<Piece> pieces_;  // that await their verdicts
  std::vector<Span> differences_;
};

}  // namespace mirror
