// What a Raft group carries: a deterministic machine that applies committed commands and can be copied.
//
// The key-value store is one (core/kv). Rules for an implementation:
// - apply() depends on nothing but the state and the entries: no clock, no randomness, no address order.
//   Time is `Entry::time`. A command that cannot be carried out is an ordinary reply, the same on every
//   replica; an error from apply() means this replica's disk or memory failed, and stops the replica.
// - Nothing need be durable when apply() returns. flush() makes it so; the driver keeps log entries until
//   then and applies them again after a crash, so the state and its applied index must be stored together.
// - One whose commands are carried out elsewhere takes them over in apply(), in order, and answers later.
//
// Thread safety: all on the engine thread, except flush() and the members of SnapshotSource and
// SnapshotSink, which run on a blocking thread while the engine goes on applying.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "core/raft/types.h"

namespace aspen::raft {

// A consistent copy of the state after one entry, read in chunks of about limits::kSnapshotChunkBytes. Two
// copies that one process makes of the same state have the same chunks.
class SnapshotSource {
 public:
  virtual ~SnapshotSource() = default;
  // That entry, when it is not the last one that the machine had applied: at least what flush() returned.
  virtual std::optional<Index> index() const { return std::nullopt; }
  // The next chunk; empty at the end.
  virtual Result<Bytes> next() = 0;
  // Goes to the chunk of this number, from 0, or to one before it. Returns the number of the one that is
  // next.
  virtual Result<uint64_t> seek(uint64_t chunk) = 0;
};

// Receives a copy. Until finish() succeeds the old state stays in place, also across a crash; destroying
// an unfinished sink discards what it got, unless it was to keep it.
class SnapshotSink {
 public:
  virtual ~SnapshotSink() = default;
  // Errors: OVERLOADED when the disk has no room: it has nothing of the chunk, and may be given it again.
  // CORRUPT: the chunk is none that may follow. Any other one is of the machine itself.
  virtual Result<> write(BytesView chunk) = 0;
  // How many chunks it has. One that goes on with what another got before a restart begins with more than
  // none; it refuses chunks that do not follow those, as CORRUPT.
  virtual uint64_t chunks() const { return 0; }
  // The process ends: what it got may serve a sink for the same snapshot after it.
  virtual void keep() {}
  // Replaces the state, durably and atomically, and makes applied() the snapshot's index. The driver calls
  // nothing else on the state machine while it runs. Errors: CORRUPT when chunks are missing or damaged and
  // OVERLOADED when the disk is full: nothing is replaced then. After any other one it may be.
  virtual Result<> finish() = 0;
};

class StateMachine {
 public:
  using Reply = std::move_only_function<void(Result<Bytes>)>;

  virtual ~StateMachine() = default;
  // Applies entries in order; one reply for each (empty for entries that are not commands). All of them
  // become visible together with applied() == entries.back()->index.
  virtual Result<std::vector<Bytes>> apply(std::span<const EntryPtr> entries) = 0;
  // Work for a worker thread that reads what these entries need, so that apply() does not wait for the disk.
  // Null when there is none. It must not change the state, and whether it runs must not change any result.
  virtual std::move_only_function<void()> prefetch([[maybe_unused]] std::span<const EntryPtr> entries) {
    return nullptr;
  }
  // Does what it can of the apply() that follows with the same entries, but calls no listener. In an
  // ApplyPool, this and prefetch() run on a worker thread while the engine thread waits.
  virtual void apply_ahead([[maybe_unused]] std::span<const EntryPtr> entries) {}
  // False while apply() would wait for the disk. The driver keeps what is committed and asks again soon.
  virtual bool ready() const { return true; }
  // Why new commands should be refused: the disk has no room for what the state becomes.
  virtual Result<> check_room() const { return {}; }
  // The same before it is so far, of so many bytes of commands that add data.
  virtual Result<> check_room_for_data(size_t bytes) const { return (void)bytes, Result<>(); }
  // For how many bytes of those there is room after those coming, once that is little. The leader is told.
  virtual std::optional<uint64_t> little_room([[maybe_unused]] size_t coming) const { return std::nullopt; }
  virtual Index applied() const = 0;
  // True when what apply() returns are no replies: who waits for a command's is handed over by expect(), just
  // before apply() is given the command, and the machine calls it once, later.
  virtual bool answers_later() const { return false; }
  virtual void expect(Index index, Reply reply) { (void)index, (void)reply; }
  // Calls what it was handed over with the error: no answer will do any more.
  virtual void give_up_answers(const Error& error) { (void)error; }
  // What a program asks of the state, whatever that means to it. May answer later.
  virtual void query(Bytes question, Reply reply) {
    (void)question;
    reply(fail(Code::UNSUPPORTED, "this state machine answers no questions"));
  }
  // Makes the state durable, or what of it is at hand, and returns the applied index that a crash can no
  // longer take back.
  virtual Result<Index> flush() = 0;
  // Errors: UNAVAILABLE when it is to be asked for again, a little later.
  virtual Result<std::unique_ptr<SnapshotSource>> snapshot() = 0;
  virtual Result<std::unique_ptr<SnapshotSink>> restore(const SnapshotMeta& meta) = 0;
  // What the last finished restore stood for. After a crash between a restore and the log's reset, the
  // driver repairs the log from it.
  virtual std::optional<SnapshotMeta> restored() const = 0;
  // The latest entry that another replica would not apply as this one has; 0: none. It must leave the log
  // before a member is added.
  virtual Index unrepeatable() const { return 0; }
  // A hash of the state, equal on replicas with equal applied(). Slow; for tests and `aspen verify`.
  virtual Result<Bytes> fingerprint() = 0;
};

}  // namespace aspen::raft
