// A program's state machine in a world (group/program_machine.h): a list of words, worked on behind the queue
// as slowly as the seed says.
//
// Thread safety: none.
#pragma once

#include <memory>
#include <vector>

#include "core/group/job_queue.h"
#include "core/lab/world/world.h"

namespace aspen::lab {

class WordProgram : public std::enable_shared_from_this<WordProgram> {
 public:
  // The world outlives it.
  WordProgram(World& world, Random random) : world_(world), random_(std::move(random)) {}

  // Works until the queue ends, or nobody holds the program any more.
  void start();
  const std::shared_ptr<node::JobQueue>& queue() const { return queue_; }
  const std::vector<Bytes>& words() const { return words_; }
  // It has done all there was.
  bool idle() const { return idle_; }

  static Bytes encode(const std::vector<Bytes>& words);
  static Result<std::vector<Bytes>> decode(BytesView bytes);

 private:
  void work(const std::vector<node::Job>& jobs);
  Result<Bytes> carry_out(const node::Job& job);

  World& world_;
  Random random_;
  const std::shared_ptr<node::JobQueue> queue_ = std::make_shared<node::JobQueue>();
  std::vector<Bytes> words_;
  bool idle_ = false;
};

}  // namespace aspen::lab
