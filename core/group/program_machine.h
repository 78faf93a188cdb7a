// A state machine that the program carries out itself, on its own thread and in its own language.
//
// Problem. raft::StateMachine is called on the engine's thread, answers at once, and keeps its state durable:
// for C++ that is part of the engine. A program in another language wants to write four functions: carry out
// a command, answer a question, give the state, take it.
//
// Idea. What is committed goes into a JobQueue, in order; that counts as applied. The program works on it at
// its own pace, and whoever proposed a command, or asks, gets its answer when it comes. The log keeps what
// the program's saved state lacks: from time to time, when the log is to be compacted, the program is asked
// for its state, and that goes into a file. A start begins with the newest file and the log behind it; so
// does a member that was too far behind, which gets the file as its snapshot.
//
//   engine     apply 5, 6, 7 | asks for the state | apply 8, 9      the log is compacted up to 7
//   program        5  6  7  save                 8  9
//
// A program that is behind holds up what is applied here (ready()), and then what this member takes from the
// log, as a slow disk does. One that gives the queue up, or does not take its state, stops this member.
//
// On disk, in the node's directory `groups`: GROUP-INDEX.state, both as 16 hex digits. One file for each
// group; while it is replaced two, of which the newer counts. It is written under another name first.
//
//   message of kind 1 { u64 index, bytes snapshot meta that it came with or none, bytes state }, its hash
//
// Thread safety: as raft::StateMachine.
#pragma once

#include <atomic>
#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>

#include "core/group/job_queue.h"
#include "core/journal/directory.h"
#include "core/raft/state_machine.h"

namespace aspen::node {

class ProgramMachine final : public raft::StateMachine {
 public:
  // Runs something on the engine's thread, from any other one; in the lab, later.
  using Post = std::function<void(std::move_only_function<void()>)>;
  struct Ways {
    Post post;
    // So long a machine that closes waits, on another thread, for the program's last state, so that the next
    // start need not carry out the commands since the one before.
    DurationNs patience = 0;
    // Why commands should be refused: the state that they make may not fit the disk.
    std::function<Result<>()> check_space = [] { return Result<>(); };
    // The free disk space, on any thread. A snapshot that would not fit is refused.
    std::function<uint64_t()> available_bytes = [] { return UINT64_MAX; };
  };

  // Goes on with the state that is saved, which the program is given first. Blocks on the disk. Errors: IO,
  // CORRUPT naming the file; INVALID_ARGUMENT when the queue has served a machine before.
  static Result<std::unique_ptr<ProgramMachine>> open(std::unique_ptr<journal::Directory> directory,
                                                      raft::GroupId group, std::shared_ptr<JobQueue> queue,
                                                      Ways ways);
  // Forgets what a group has saved. Blocks on the disk.
  static Result<> erase(journal::Directory& directory, raft::GroupId group);
  // The newest state that a group has saved, as snapshot() gives it; null if there is none. Blocks on the
  // disk.
  static Result<std::unique_ptr<raft::SnapshotSource>> saved_state(journal::Directory& directory,
                                                                   raft::GroupId group);
  // Saves what such a source gave, for a group whose log begins anew after it. Blocks on the disk.
  static Result<> restore_state(std::unique_ptr<journal::Directory> directory, raft::GroupId group,
                                BytesView chunks);
  // Checks that a state of at least that entry is saved and intact. Blocks on the disk. Errors: CORRUPT, IO.
  static Result<> check_state(journal::Directory& directory, raft::GroupId group, raft::Index index);
  // For `aspen verify`: tells `found` of every state in the directory that is damaged.
  static void check_files(journal::Directory& directory, const std::function<void(const Error&)>& found);
  // The snapshot with which such a source's state came, if any. Blocks on the disk. Errors: CORRUPT, IO.
  static Result<std::optional<raft::SnapshotMeta>> restored_in(raft::SnapshotSource& saved);
  ~ProgramMachine() override;

  Result<std::vector<Bytes>> apply(std::span<const raft::EntryPtr> entries) override;
  bool ready() const override { return !queue_->full(); }
  Result<> check_room_for_data(size_t /*bytes*/) const override { return ways_.check_space(); }
  bool answers_later() const override { return true; }
  void expect(raft::Index index, Reply reply) override { expected_.emplace(index, std::move(reply)); }
  void give_up_answers(const Error& error) override;
  void query(Bytes question, Reply reply) override;
  raft::Index applied() const override { return applied_.load(std::memory_order_acquire); }
  Result<raft::Index> flush() override;
  Result<std::unique_ptr<raft::SnapshotSource>> snapshot() override;
  Result<std::unique_ptr<raft::SnapshotSink>> restore(const raft::SnapshotMeta& meta) override;
  std::optional<raft::SnapshotMeta> restored() const override;
  // Of the newest state that is saved.
  Result<Bytes> fingerprint() override;
  uint64_t saved_bytes() const;

 private:
  class Source;
  class Sink;
  struct Fresh {
    raft::Index index;
    Bytes state;
  };
  // A file, and where it stands.
  struct Saved {
    raft::Index index = 0;
    std::optional<raft::SnapshotMeta> restored = {};
    std::shared_ptr<const journal::File> file = {};  // null: there is none yet
  };

  ProgramMachine(std::unique_ptr<journal::Directory> directory, raft::GroupId group,
                 std::shared_ptr<JobQueue> queue, Ways ways)
      : directory_(std::move(directory)), group_(group), queue_(std::move(queue)), ways_(std::move(ways)) {}

  Result<> load();
  void answered(const Job& job, Result<Bytes> answer);
  Saved saved() const;
  // Why the program's state is not the group's, if it is not.
  Result<> check_program() const;
  void ask_for_state();
  // Makes `file`, whole, the state that counts.
  Result<> replace(raft::Index index, std::optional<raft::SnapshotMeta> restored, BytesView file);

  const std::unique_ptr<journal::Directory> directory_;
  const raft::GroupId group_;
  const std::shared_ptr<JobQueue> queue_;
  const Ways ways_;
  std::atomic<raft::Index> applied_{0};
  std::map<raft::Index, Reply> expected_;  // of commands that apply() is about to be given
  std::map<uint64_t, Reply> replies_;      // by the number of the job
  // Answers that come to the engine's thread after the machine has gone find nobody.
  std::shared_ptr<bool> alive_ = std::make_shared<bool>(true);

  mutable std::mutex mutex_;  // guards what follows
  Saved saved_;
  std::shared_ptr<const Fresh> fresh_;  // from the program, and not on the disk yet
  bool asked_ = false;                  // the program for its state
  bool closing_ = false;
  std::condition_variable answered_last_;
  std::optional<Error> refused_;  // by the program: the state that it was to take
};

}  // namespace aspen::node
