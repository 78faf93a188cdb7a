// Jobs that end with a claim, and so with its lease. See Own in protocol.h.
#pragma once

#include "core/modules/jobs/board/tables.h"

namespace aspen::coord::board {

class Board;

class Owners {
 public:
  Owners(Board& board, Tables& tables) : board_(board), tables_(tables) {}

  // disown() is false for other claims.
  Result<Outcome> own(ClaimId id, const OwnInScope* scope);
  Result<Outcome> own(ClaimId id, const OwnUntil& request);
  Result<bool> disown(const Claim& claim);
  // Of a scope, or of holds to release. With `erasing`, the kind has no jobs left.
  Result<> fire_owners_timer(const kv::KeyRecord& timer, bool erasing);
  Result<Outcome> run(const Stop& stop);

 private:
  Result<> wind_down(const ScopedJob& scoped);
  Result<> forget_scoped(const ScopedJob& scoped);

  Board& board_;
  Tables& tables_;
  Object& object_ = tables_.object;
  State& state_ = tables_.state;
};

}  // namespace aspen::coord::board
