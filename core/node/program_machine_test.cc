// A state machine that the program carries out: what it is given, and in which order, what a crash at any
// moment leaves, and the same on real nodes.
#include "core/group/program_machine.h"

#include <charconv>

#include "core/base/mutant.h"
#include "core/journal/memory_directory.h"
#include "core/node/test_cluster.h"

namespace aspen::node {
namespace {

constexpr raft::GroupId kGroup = 7;

// The program's side: a sum, to which commands add. What is no number is refused.
class Adder {
 public:
  Result<Bytes> carry_out(const Job& job) {
    switch (job.kind) {
      case Job::Kind::load:
        ++loads;
        sum = std::stol(job.data);
        return Bytes();
      case Job::Kind::apply: {
        long number = 0;
        const auto [end, error] = std::from_chars(job.data.data(), job.data.data() + job.data.size(), number);
        if (error != std::errc()) return fail(Code::INVALID_ARGUMENT, "{} is no number", job.data);
        sum += number;
        break;
      }
      case Job::Kind::query:
      case Job::Kind::save:
        break;
    }
    return std::to_string(sum);
  }
  long sum = 0;
  int loads = 0;
};

// On a thread of its own, until the queue ends.
class Program {
 public:
  Program() : thread_([this] { run(); }) {}
  ~Program() {
    queue->end(Error(Code::SHUTDOWN, "the test is over"));
    thread_.join();
  }
  const std::shared_ptr<JobQueue> queue = std::make_shared<JobQueue>();
  Adder adder;

 private:
  void run() {
    for (;;) {
      std::promise<Result<std::vector<Job>>> next;
      queue->next([&next](Result<std::vector<Job>> jobs) { next.set_value(std::move(jobs)); });
      Result<std::vector<Job>> jobs = next.get_future().get();
      if (!jobs) return;
      for (const Job& job : *jobs) queue->answer(job.number, adder.carry_out(job));
    }
  }
  std::thread thread_;
};

// Without threads: the engine's end and the program's, in turns.
class Single {
 public:
  explicit Single(journal::Directory& disk) : disk_(disk) {}

  Result<> open() {
    machine.reset();
    queue = std::make_shared<JobQueue>();
    adder = {};
    auto post = [this](std::move_only_function<void()> work) { posted_.push_back(std::move(work)); };
    ASPEN_TRY(machine,
              ProgramMachine::open(std::make_unique<Borrowed>(disk_), kGroup, queue,
                                   {.post = post, .available_bytes = [this] { return available_bytes; }}));
    next_ = machine->applied() + 1;
    return {};
  }
  // Anew, with what it had saved: 5.
  Result<> open_with_state() {
    ASPEN_CHECK(open());
    ASPEN_CHECK(apply({"5"}));
    work();
    ASPEN_CHECK(save());
    return open();
  }
  Result<> apply(std::vector<Bytes> commands) {
    std::vector<raft::EntryPtr> entries;
    for (Bytes& command : commands) {
      machine->expect(next_, [this](Result<Bytes> reply) {
        replies.push_back(reply ? *reply : reply.error().to_string());
      });
      entries.push_back(std::make_shared<const raft::Entry>(
          raft::Entry{.index = next_++, .term = 1, .data = std::move(command)}));
    }
    ASPEN_CHECK(machine->apply(entries));
    return {};
  }
  // The program does what there is to do.
  void work() {
    for (bool more = true; more;) {
      std::vector<Job> jobs;
      queue->next([&jobs](Result<std::vector<Job>> next) {
        if (next) jobs = *std::move(next);
      });
      queue->cancel_next();
      for (const Job& job : jobs) queue->answer(job.number, adder.carry_out(job));
      more = !jobs.empty();
    }
    for (auto& work : std::exchange(posted_, {})) work();
  }
  // What it asks for first, it has the next time.
  Result<raft::Index> save() {
    ASPEN_CHECK(machine->flush());
    work();
    return machine->flush();
  }

  std::shared_ptr<JobQueue> queue;
  std::unique_ptr<ProgramMachine> machine;
  Adder adder;
  std::vector<Bytes> replies;
  uint64_t available_bytes = UINT64_MAX;

 private:
  class Borrowed final : public journal::Directory {
   public:
    explicit Borrowed(Directory& disk) : disk_(disk) {}
    Result<std::vector<std::string>> list() const override { return disk_.list(); }
    Result<std::unique_ptr<journal::File>> create(const std::string& name) override {
      return disk_.create(name);
    }
    Result<std::unique_ptr<journal::File>> open(const std::string& name) override { return disk_.open(name); }
    Result<> rename(const std::string& from, const std::string& to) override {
      return disk_.rename(from, to);
    }
    Result<> remove(const std::string& name) override { return disk_.remove(name); }
    Result<> sync() override { return disk_.sync(); }

   private:
    Directory& disk_;
  };

  journal::Directory& disk_;
  raft::Index next_ = 1;
  std::vector<std::move_only_function<void()>> posted_;
};

TEST(ProgramMachine, AnswersInOrderAndRefusesAlike) {
  journal::MemoryDirectory disk;
  Single one(disk);
  ASSERT_TRUE(one.open());
  ASSERT_TRUE(one.apply({"5", "x", "7"}));
  EXPECT_EQ(one.machine->applied(), 3u);
  EXPECT_TRUE(one.replies.empty()) << "the program has not seen it yet";
  one.machine->query("", [&](Result<Bytes> reply) { one.replies.push_back("asked: " + *reply); });
  one.work();
  EXPECT_EQ(one.replies, (std::vector<Bytes>{"5", "INVALID_ARGUMENT: x is no number", "12", "asked: 12"}));
}

TEST(ProgramMachine, WhatIsSavedComesBackAndTheRestIsAppliedAgain) {
  journal::MemoryDirectory disk;
  Single one(disk);
  ASSERT_TRUE(one.open());
  ASSERT_TRUE(one.apply({"5", "7"}));
  one.work();
  EXPECT_EQ(*one.save(), 2u);
  ASSERT_TRUE(one.apply({"100"}));
  one.work();
  disk.crash([](uint64_t) { return 0; });
  ASSERT_TRUE(one.open());
  EXPECT_EQ(one.machine->applied(), 2u);
  one.work();
  EXPECT_EQ(one.adder.sum, 12);
  EXPECT_EQ(one.adder.loads, 1);
}

TEST(ProgramMachine, ACrashAtAnyOperationLeavesOneStateWhole) {
  for (int at = 1;; ++at) {
    journal::MemoryDirectory disk;
    Single one(disk);
    ASSERT_TRUE(one.open());
    ASSERT_TRUE(one.apply({"1"}));
    one.work();
    ASSERT_EQ(*one.save(), 1u);
    int operations = 0;
    disk.before = [&](auto, auto&) {
      return ++operations == at ? journal::Fault::die : journal::Fault::none;
    };
    ASSERT_TRUE(one.apply({"2"}));
    one.work();
    const bool saved = one.save().has_value();
    disk.before = nullptr;
    disk.crash([at](uint64_t below) { return static_cast<uint64_t>(at) % below; });
    auto opened = one.open();
    ASSERT_TRUE(opened) << at << ": " << opened.error().to_string();
    one.work();
    const raft::Index index = one.machine->applied();
    EXPECT_TRUE(index == 2 || (index == 1 && !saved)) << at;
    EXPECT_EQ(one.adder.sum, index == 2 ? 3 : 1) << at;
    if (operations < at) break;
  }
}

TEST(ProgramMachine, ADamagedStateIsNamed) {
  journal::MemoryDirectory disk;
  Single one(disk);
  ASSERT_TRUE(one.open());
  ASSERT_TRUE(one.apply({"5"}));
  one.work();
  ASSERT_TRUE(one.save());
  one.machine.reset();
  const std::string name = "0000000000000007-0000000000000001.state";
  disk.flip(name, 4, 1);
  auto opened = one.open();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, Code::CORRUPT);
  EXPECT_NE(opened.error().message.find(name), std::string::npos) << opened.error().message;
}

TEST(ProgramMachine, AStateGoesToAnother) {
  journal::MemoryDirectory disk, other_disk;
  Single one(disk), other(other_disk);
  ASSERT_TRUE(one.open());
  ASSERT_TRUE(other.open());
  ASSERT_TRUE(one.apply({"5", "7"}));
  one.work();
  ASSERT_EQ(*one.save(), 2u);
  ASSERT_TRUE(one.apply({"1000"}));  // after it
  auto source = *one.machine->snapshot();
  EXPECT_EQ(source->index(), 2u);
  // A state that it was asked for before is older than what comes.
  ASSERT_TRUE(other.apply({"1"}));
  ASSERT_TRUE(other.machine->flush());
  auto sink = *other.machine->restore({.index = 2, .term = 1});
  for (;;) {
    const Bytes chunk = *source->next();
    if (chunk.empty()) break;
    ASSERT_TRUE(sink->write(chunk));
  }
  auto finished = sink->finish();
  ASSERT_TRUE(finished) << finished.error().to_string();
  EXPECT_EQ(other.machine->applied(), 2u);
  other.work();
  EXPECT_EQ(other.adder.sum, 12);
  EXPECT_EQ(*other.machine->flush(), 2u);
  EXPECT_EQ(*other.machine->fingerprint(), *one.machine->fingerprint());
  ASSERT_TRUE(other.open());
  EXPECT_EQ(other.machine->restored()->index, 2u);

  auto cut = *other.machine->restore({.index = 2, .term = 1});
  ASSERT_TRUE(cut->write("x"));
  EXPECT_EQ(cut->finish().error().code, Code::CORRUPT);
}

// Somebody may need a state before one is saved.
// The driver tries again after OVERLOADED, and stops the group after any other error.
TEST(ProgramMachine, AFullDiskOnlyPutsASaveOff) {
  journal::MemoryDirectory disk;
  Single one(disk);
  ASSERT_TRUE(one.open_with_state());
  ASSERT_TRUE(one.apply({"2"}));
  one.work();
  disk.bytes_max = disk.bytes_used();
  EXPECT_EQ(one.save().error().code, Code::IO) << "space is not the cause";
  one.available_bytes = 0;
  EXPECT_EQ(one.save().error().code, Code::OVERLOADED);
  EXPECT_EQ(disk.files().size(), 1u);
  disk.bytes_max = UINT64_MAX;
  ASSERT_TRUE(one.save());
  ASSERT_TRUE(one.open());
  one.work();
  EXPECT_EQ(one.adder.sum, 7);
}

TEST(ProgramMachine, AStateIsSentThatIsOnNoDiskYet) {
  journal::MemoryDirectory disk, other_disk;
  Single one(disk), other(other_disk);
  ASSERT_TRUE(one.open());
  ASSERT_TRUE(other.open());
  ASSERT_TRUE(one.apply({"5"}));
  EXPECT_EQ(one.machine->snapshot().error().code, Code::UNAVAILABLE);
  one.work();
  auto source = one.machine->snapshot();
  ASSERT_TRUE(source) << source.error().to_string();
  auto sink = *other.machine->restore({.index = 1, .term = 1});
  ASSERT_TRUE(sink->write(*(*source)->next()));
  EXPECT_EQ(*(*source)->next(), "");
  ASSERT_TRUE(sink->finish());
  other.work();
  EXPECT_EQ(other.adder.sum, 5);
}

TEST(ProgramMachine, WhoWaitsIsToldThatItIsOver) {
  journal::MemoryDirectory disk;
  Single one(disk);
  ASSERT_TRUE(one.open());
  ASSERT_TRUE(one.apply({"5"}));
  one.machine->give_up_answers(Error(Code::SHUTDOWN, "closing"));
  EXPECT_EQ(one.replies, std::vector<Bytes>{"SHUTDOWN: closing"});
  one.work();
  EXPECT_EQ(one.replies.size(), 1u);
  std::optional<Error> why;
  one.queue->next([&why](const Result<std::vector<Job>>& next) { why = next.error(); });
  EXPECT_FALSE(why);
  one.queue->next([](const Result<std::vector<Job>>& next) {
    EXPECT_EQ(next.error().code, Code::INVALID_ARGUMENT) << "one at a time";
  });
  one.machine.reset();
  ASSERT_TRUE(why);
  EXPECT_EQ(why->code, Code::SHUTDOWN);
}

TEST(ProgramMachine, OneThatDoesNotTakeItsStateStopsThisMember) {
  journal::MemoryDirectory disk;
  Single one(disk);
  ASSERT_TRUE(one.open_with_state());
  one.queue->next([&](const Result<std::vector<Job>>& jobs) {
    ASSERT_TRUE(jobs);
    ASSERT_EQ(jobs->at(0).kind, Job::Kind::load);
    one.queue->answer(jobs->at(0).number, fail(Code::INVALID_ARGUMENT, "of another version"));
  });
  one.machine->query("",
                     [](const Result<Bytes>& reply) { EXPECT_EQ(reply.error().code, Code::UNAVAILABLE); });
  auto applied = one.apply({"5"});
  ASSERT_FALSE(applied);
  EXPECT_NE(applied.error().message.find("of another version"), std::string::npos);
}

// Others carry them out.
TEST(ProgramMachine, CommandsBehindAStateThatIsNotTakenMayHaveBeenApplied) {
  journal::MemoryDirectory disk;
  Single one(disk);
  ASSERT_TRUE(one.open_with_state());
  std::optional<Error> refused;
  one.machine->expect(2, [&](const Result<Bytes>& reply) { refused = reply.error(); });
  const auto command = std::make_shared<const raft::Entry>(raft::Entry{.index = 2, .term = 1, .data = "7"});
  ASSERT_TRUE(one.machine->apply(std::span(&command, 1)));
  one.queue->next([&](const Result<std::vector<Job>>& jobs) {
    one.queue->answer(jobs->at(0).number, fail(Code::INVALID_ARGUMENT, "of another version"));
  });
  one.work();
  ASSERT_TRUE(refused);
  EXPECT_EQ(refused->applied, Applied::MAYBE);
}

// What comes after a state is not carried out on another one.
TEST(ProgramMachine, NothingIsHandedOutBeforeAStateIsTaken) {
  journal::MemoryDirectory disk;
  Single one(disk);
  ASSERT_TRUE(one.open_with_state());
  ASSERT_TRUE(one.apply({"7"}));
  std::vector<std::vector<Job>> handed;
  auto take = [&](Result<std::vector<Job>> jobs) {
    if (jobs) handed.push_back(*std::move(jobs));
  };
  one.queue->next(take);
  one.queue->next(take);
  ASSERT_EQ(handed.size(), 1u);
  ASSERT_EQ(handed[0].size(), 1u);
  EXPECT_EQ(handed[0][0].kind, Job::Kind::load);
  one.queue->answer(handed[0][0].number, Bytes());
  ASSERT_EQ(handed.size(), 2u);
  EXPECT_EQ(handed[1][0].kind, Job::Kind::apply);
}

TEST(ProgramMachine, OneThatGivesUpStopsThisMember) {
  journal::MemoryDirectory disk;
  Single one(disk);
  ASSERT_TRUE(one.open());
  one.queue->abandon();
  EXPECT_EQ(one.apply({"5"}).error().code, Code::UNAVAILABLE);
}

class ProgramGroupTest : public ClusterTest {
 protected:
  static Result<> open_group(TestNode& node, Program& program, bool found = false) {
    const ProgramGroup group{.id = kGroup, .queue = program.queue, .found = found, .log_entries_max = 20};
    return wait_for<void>([&](auto done) { node.node->open_group(group, kCallTimeout, std::move(done)); });
  }
  static Result<> close_group(TestNode& node) {
    return wait_for<void>([&](auto done) { node.node->close_group(kGroup, kCallTimeout, std::move(done)); });
  }
  static std::string add(TestNode& node, Bytes command) {
    auto reply = wait_for<Bytes>(
        [&](auto done) { node.node->propose(kGroup, std::move(command), kCallTimeout, std::move(done)); });
    return reply ? *reply : reply.error().to_string();
  }
  static std::string ask(TestNode& node) {
    auto reply = wait_for<Bytes>(
        [&](auto done) { node.node->query(kGroup, Bytes("sum"), kCallTimeout, std::move(done)); });
    return reply ? *reply : reply.error().to_string();
  }
  static raft::Index log_begins(TestNode& node) {
    auto status = wait_for<raft::Status>(
        [&](auto done) { node.node->group_status(kGroup, kCallTimeout, std::move(done)); });
    return status ? status->first_index : 0;
  }
};

TEST_F(ProgramGroupTest, ThreeMembersCarryOutTheSame) {
  std::vector<Program> programs(3);
  auto nodes = cluster(3);
  for (size_t i = 0; i < 3; ++i) {
    auto opened = open_group(nodes[i], programs[i], i == 0);
    ASSERT_TRUE(opened) << opened.error().to_string();
  }
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(add(nodes[i], "10"), std::to_string(10 * (i + 1)));
  EXPECT_EQ(add(nodes[1], "x"), "INVALID_ARGUMENT: x is no number");
  for (TestNode& node : nodes) EXPECT_EQ(ask(node), "30");
  for (TestNode& node : nodes) node.close();
}

TEST_F(ProgramGroupTest, ItsStateOutlivesTheLogAndGoesToWhoLacksIt) {
  std::vector<Program> programs(3), again(3);
  auto nodes = cluster(3);
  for (size_t i = 0; i < 3; ++i) ASSERT_TRUE(open_group(nodes[i], programs[i], i == 0));
  ASSERT_TRUE(close_group(nodes[2]));
  long sum = 0;
  auto grow = [&](size_t by) {
    for (int i = 0; i < 60; ++i) {
      add(nodes[by], "1");
      ++sum;
    }
  };
  EXPECT_TRUE(eventually([&] {
    grow(0);
    return log_begins(nodes[0]) > 100 && log_begins(nodes[1]) > 100;
  }));
  auto opened = open_group(nodes[2], again[2]);
  ASSERT_TRUE(opened) << opened.error().to_string();
  EXPECT_EQ(ask(nodes[2]), std::to_string(sum));
  EXPECT_GT(again[2].adder.loads, 0);

  nodes[1].close();
  reopen(nodes[1]);
  ASSERT_TRUE(open_group(nodes[1], again[1]));
  EXPECT_EQ(ask(nodes[1]), std::to_string(sum));
  EXPECT_EQ(again[1].adder.loads, 1);

  // One whose program founds it again joins it.
  Program founder;
  ASSERT_TRUE(close_group(nodes[1]));
  ASSERT_TRUE(
      wait_for<void>([&](auto done) { nodes[1].node->leave_group(kGroup, kCallTimeout, std::move(done)); }));
  ASSERT_TRUE(open_group(nodes[1], founder, true));
  EXPECT_EQ(ask(nodes[1]), std::to_string(sum));

  // One that left begins anew, whatever its disk had.
  ASSERT_TRUE(
      wait_for<void>([&](auto done) { nodes[0].node->leave_group(kGroup, kCallTimeout, std::move(done)); }));
  ASSERT_TRUE(open_group(nodes[0], again[0]));
  EXPECT_EQ(add(nodes[0], "1"), std::to_string(sum + 1));
  for (TestNode& node : nodes) node.close();
}

}  // namespace
}  // namespace aspen::node
