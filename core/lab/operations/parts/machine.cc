// An item is a command of a program's state machine, which every voter opens.
#include "core/lab/operations/part.h"
#include "core/lab/workloads/word_program.h"

namespace aspen::lab::operations {
namespace {

rt::Task<Result<>> run_machine(rt::Cx& cx, Visit at) {
  node::Groups* groups = at.engine->groups();
  if (at.engine->replica() == nullptr) co_return co_await cx.sleep_until(kNever);
  const auto program = std::make_shared<WordProgram>(*at.world, at.random);
  program->start();
  const node::ProgramGroup group{.id = kMachineGroup,
                                 .queue = program->queue(),
                                 .found = at.machine->index() == 1 && at.machine->incarnation() == 1,
                                 .log_entries_max = 20};
  const auto post = [host = at.host](std::move_only_function<void()> work) {
    host->deliver(std::move(work));
  };
  ASPEN_CO_CHECK(co_await at.engine->open_program_group(cx, group, {post}));
  // A group stops when its state cannot be saved. The program then opens it again.
  for (;;) {
    const node::Group* open = groups->find(kMachineGroup);
    if (open == nullptr) co_return Result<>();
    const std::optional<Error>& failure = open->driver().failure();
    if (failure && failure->code != Code::NOT_A_MEMBER) co_return co_await groups->close(cx, kMachineGroup);
    ASPEN_CO_CHECK(co_await groups->changed().wait(cx));
  }
}

rt::Task<Result<>> propose_item(rt::Cx& cx, Visit at, Item item) {
  ASPEN_CO_TRY(node::Groups * groups, at.engine->need_groups());
  ASPEN_CO_CHECK(co_await groups->propose(cx, kMachineGroup, std::to_string(item)));
  co_return Result<>();
}

rt::Task<Result<Items>> audit_machine(rt::Cx& cx, Visit at) {
  ASPEN_CO_TRY(node::Groups * groups, at.engine->need_groups());
  ASPEN_CO_TRY(const Bytes state, co_await groups->ask(cx, kMachineGroup, "words"));
  ASPEN_CO_TRY(const std::vector<Bytes> words, WordProgram::decode(state));
  Items items;
  for (const Bytes& word : words) items.push_back(std::stoull(word));
  co_return items;
}

// The program decides which members open a group, so health cannot wait for a new one. The operator does.
rt::Task<Result<>> await_machines(rt::Cx&, Visit, Cluster& cluster, Items) {
  const Result<> everywhere = check_voters(cluster, kMachineGroup, voters_of(cluster));
  co_return everywhere ? everywhere : fail(Code::UNAVAILABLE, "{}", everywhere.error().message);
}

}  // namespace

const Part kMachinePart{.name = "machine",
                        .serve = run_machine,
                        .add = propose_item,
                        .audit = audit_machine,
                        .check_copies = await_machines};

}  // namespace aspen::lab::operations
