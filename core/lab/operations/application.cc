#include "core/lab/operations/application.h"

namespace aspen::lab::operations {
namespace {

constexpr DurationNs kUserPeriod = 200 * kMillisecond;  // at the mean
constexpr double kQuietShare = 0.1;
constexpr size_t kUserActs = 2;
constexpr size_t kRushUsers = 3;
constexpr size_t kRushActs = 15;
constexpr DurationNs kServeAgain = 200 * kMillisecond;

rt::Task<Result<>> keep_serving(rt::Cx& cx, Visit at, const Part* part) {
  while (!at.dead()) {
    std::ignore = co_await part->serve(cx, at);
    ASPEN_CO_CHECK(co_await cx.sleep(kServeAgain));
  }
  co_return Result<>();
}

std::unexpected<Error> in_part(const Part& part, Error error) {
  error.message = fmt::format("{}: {}", part.name, error.message);
  return std::unexpected(std::move(error));
}

}  // namespace

void Application::deploy() {
  for (Machine* machine : cluster_.machines()) deploy_on(*machine);
  if (open_ && (!quiet_ || random_.chance(kQuietShare))) send_user(kUserActs);
  world_.events().after(random_.exponential(kUserPeriod), [this] { deploy(); });
}

void Application::deploy_on(Machine& machine) {
  if (machine.engine() == nullptr || machine.paused()) return;
  if (std::exchange(deployed_[machine.index()], machine.incarnation()) == machine.incarnation()) return;
  for (const Part* part : parts_) {
    if (part->serve == nullptr) continue;
    visit(world_, cluster_, machine, Random(random_.next()), kNever, part->name,
          [part](rt::Cx& cx, Visit at) { return keep_serving(cx, at, part); });
  }
}

rt::Task<Result<>> Application::set_up(rt::Cx& cx, Visit at) {
  for (const Part* part : parts_) {
    if (part->set_up != nullptr) ASPEN_CO_CHECK(co_await part->set_up(cx, at));
  }
  co_return Result<>();
}

void Application::rush() {
  for (size_t i = 0; i < kRushUsers; ++i) send_user(kRushActs);
}

void Application::send_user(size_t acts) {
  visit(world_, cluster_, random_, "user",
        [this, acts, counted = users_](rt::Cx& cx, Visit at) -> rt::Task<Result<>> {
          for (size_t done = 0; done < acts && !at.dead() && !cx.cancelled() && open_; ++done) {
            at.random = Random(at.random.next());
            const Result<> acted = co_await act(cx, at);
            if (!acted && !at.dead() && acted.error().code == Code::INTERNAL)
              world_.violate("nothing is lost", acted.error().message);
          }
          co_return Result<>();
        });
}

rt::Task<Result<>> Application::act(rt::Cx& cx, Visit at) {
  at.random = at.random.fork("act");
  const Part& part = *parts_.at(at.random.below(parts_.size()));
  if (part.consume != nullptr && (part.add == nullptr || at.random.chance(0.4)))
    co_return co_await part.consume(cx, at);
  const Items kept =
      part.remove != nullptr && at.random.chance(0.3) ? ledger_.kept(part.name, ledger_.now()) : Items();
  if (kept.empty()) co_return co_await add(cx, at, part, ledger_.begin_add(part.name));
  const Item item = kept[at.random.below(kept.size())];
  ledger_.begin_remove(item);
  const Result<> removed = co_await part.remove(cx, at, item);
  if (!at.dead()) ledger_.end_remove(item, removed);
  co_return removed;
}

rt::Task<Result<>> Application::add(rt::Cx& cx, Visit at, const Part& part, Item item) {
  const Result<> added = co_await part.add(cx, at, item);
  if (!at.dead()) ledger_.end_add(item, added);
  co_return added;
}

rt::Task<Result<>> Application::probe(rt::Cx& cx, Visit at) {
  for (const Part* part : tripled_parts(world_)) {
    Item item = ledger_.begin_add(part->name);
    while (part->needs_three_members != nullptr && part->needs_three_members(item))
      item = ledger_.begin_add(part->name);
    if (const Result<> added = co_await add(cx, at, *part, item); !added)
      co_return in_part(*part, added.error());
    const Result<Items> items = co_await part->audit(cx, at);
    if (!items) co_return in_part(*part, items.error());
    if (at.dead()) break;
    const std::set<Item> present(items->begin(), items->end());
    for (const Item kept : ledger_.kept(part->name, ledger_.now())) {
      if (!present.contains(kept)) co_return fail(Code::INTERNAL, "item {} of {} is lost", kept, part->name);
    }
  }
  co_return Result<>();
}

rt::Task<Result<>> Application::write_many(rt::Cx& cx, Visit at, size_t count) {
  std::vector<const Part*> groups = tripled_parts(world_);
  std::erase_if(groups, [](const Part* part) { return part == &kKeysPart || part == &kBlobsPart; });
  const Part& part = *groups[at.random.below(groups.size())];
  world_.note(at.machine->index(), "burst", "{}", part.name);
  while (count > 0 && !at.dead()) {
    const Result<> added = co_await add(cx, at, part, ledger_.begin_add(part.name));
    if (added) --count;
    if (!added && !co_await cx.sleep(kServeAgain)) co_return in_part(part, added.error());
  }
  co_return Result<>();
}

rt::Task<Result<>> Application::audit(rt::Cx& cx, Visit at, Moment from, Moment to) {
  Ledger::State state;
  for (const Part* part : parts_) {
    Result<Items> items = co_await part->audit(cx, at);
    if (!items) co_return in_part(*part, items.error());
    state[part->name] = *std::move(items);
  }
  co_return at.dead() ? Result<>() : ledger_.check(state, from, to);
}

rt::Task<Result<>> Application::check_copies(rt::Cx& cx, Visit at, Moment moment) {
  for (const Part* part : parts_) {
    if (part->check_copies == nullptr || at.dead()) continue;
    const Result<> copied = co_await part->check_copies(cx, at, cluster_, ledger_.kept(part->name, moment));
    if (!copied) co_return in_part(*part, copied.error());
  }
  co_return Result<>();
}

}  // namespace aspen::lab::operations
