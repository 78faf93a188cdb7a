#include "capi/simulation/gate.h"

#include "capi/simulation/run.h"

namespace aspen::simulation {

void Gate::enter(HostedNode& node, uint64_t id, const Intent& intent, Work submit) {
  touch({.everything = id == 0, .hosts = {node.host()}});
  std::optional<TimeNs> until;
  if (!open_ && !walk_) {
    if (const auto delay = run_.aims.before(node.host(), intent))
      run_.at(until.emplace(run_.now() + *delay), [] {});
  } else if (!open_ && id != 0 && !intent.passive) {
    until = kNever;
    pace.extend(1);  // others may begin at the same moment
    if (pace.outran_sleep())
      walk_->note_gap("a sleep ended soon after other operations, and only seeds vary which comes first");
  }
  if (!until && ahead(node, intent, held_.end()) == held_.end()) {
    begin({&node, id}, intent);
    return submit();
  }
  held_.push_back({&node, id, intent, std::move(submit), until.value_or(0)});
}

void Gate::begin(Key key, const Intent& intent) {
  if (!walk_) return;
  await_consequences(intent, key.second == 0);
  if (key.second != 0) running_.emplace(key, intent);
}

void Gate::await_consequences(const Intent& intent, bool is_answer) {
  const auto awaits_batch = [](const auto& entry) { return entry.second.batched; };
  if ((intent.batched || is_answer) && std::ranges::any_of(running_, awaits_batch))
    return pace.extend(kSlowStepTime);
  const bool changes =
      intent.footprint.everything || std::ranges::any_of(intent.footprint.ranges, &Footprint::Range::writes);
  pace.extend(changes ? kStepTime : 0);
}

bool Gate::holds_result(HostedNode& node, uint64_t id, const Intent& intent, Work deliver) {
  const Key key(&node, id);
  running_.erase(key);
  if (open_) return false;
  for (const auto& [rival, other] : running_) {
    if (intent.shared && other.name == intent.name && other.object == intent.object) rivals_.push_back(rival);
  }
  // An RPC call's own step is its delivery, and ends with it.
  if (intent.name == "service_next" && taken_name_ == "rpc_call") taken_ = {};
  if (intent.name == "service_next" || intent.name == "rpc_call") return false;
  // Its own release is no news to a node.
  if (intent.name == "held_wait_lost" && taken_name_ == "held_release" && taken_.first == &node) return false;
  if (key == taken_ || (intent.passive && !intent.listens)) return false;
  completed(node.host(), intent);
  held_.push_back({&node, id, intent, std::move(deliver), kNever});
  held_.back().intent.ordered = false;
  held_.back().intent.delivery = true;
  return true;
}

void Gate::forget(const HostedNode& node, uint64_t id) {
  if (!walk_) return;
  running_.erase({&node, id});
  held_.remove_if([&](const Held& one) { return one.intent.delivery && one.node == &node && one.id == id; });
}

// On the step's operation, or on one that registers a handler.
bool Gate::is_working() const {
  return std::ranges::any_of(running_, [&](const auto& entry) {
    return entry.first == taken_ || (entry.second.passive && !entry.second.listens);
  });
}

// One that still waits was passed over, unlike the subscribers who all get a message.
void Gate::note_rivals() {
  for (const Key& rival : std::exchange(rivals_, {})) {
    if (!running_.contains(rival)) continue;
    walk_->note_gap(fmt::format("aspen chose one of several receivers in {}, and only seeds vary that choice",
                                running_.at(rival).text()));
  }
}

void Gate::completed(uint32_t host, const Intent& intent) {
  if (walk_) await_consequences(intent);
  touch({.hosts = {host}});
  touch(intent.footprint);
}

void Gate::touch(const Footprint& footprint) {
  if (walk_ && !open_) walk_->touch(footprint);
}

Gate::Place Gate::ahead(const HostedNode& node, const Intent& intent, Place end) {
  if (!intent.ordered) return end;
  return std::find_if(held_.begin(), end,
                      [&](const Held& one) { return one.node == &node && intent.follows(one.intent); });
}

bool Gate::may_go(Place place) {
  return !run_.hosts()[place->node->host()].paused && ahead(*place->node, place->intent, place) == place;
}

bool Gate::release_due(TimeNs timer) {
  for (auto place = held_.begin(); place != held_.end(); ++place) {
    if ((!open_ && place->until > run_.now()) || !may_go(place)) continue;
    release(place);
    return true;
  }
  const auto is_paused = [&](const Held& one) { return run_.hosts()[one.node->host()].paused; };
  if (!walk_ || std::ranges::all_of(held_, is_paused) || !pace.is_over(is_working(), timer)) return false;
  std::vector<Place> pending;
  for (auto place = held_.begin(); place != held_.end(); ++place) {
    if (may_go(place)) pending.push_back(place);
  }
  note_rivals();
  pace.begin_step(timer);
  take_step(std::move(pending));
  return true;
}

// Sorts by number. Threads that the simulator does not schedule call in any order, so their operations are
// numbered by what they are. False if that does not tell two of them apart.
bool Gate::number_arrivals(std::vector<Place>& pending) {
  std::multimap<std::pair<uint32_t, std::string>, Place> arrivals;
  const bool unordered = run_.options().unordered;
  for (const Place one : pending) {
    if (one->number == 0)
      arrivals.emplace(std::pair(one->node->host(), unordered ? one->intent.text() : ""), one);
  }
  bool distinct = true;
  for (const auto& [looks, one] : arrivals) {
    one->number = ++numbered_;
    distinct = distinct && (!unordered || arrivals.count(looks) == 1);
  }
  std::ranges::sort(pending, {}, &Held::number);
  return distinct;
}

void Gate::take_step(std::vector<Place> pending) {
  const bool distinct = number_arrivals(pending);
  std::vector<uint32_t> numbers;
  std::string names;
  for (const Place one : pending) {
    numbers.push_back(one->number);
    names += fmt::format("{} {} {},", one->number, one->node->host(), one->intent.name);
  }
  Step& step = walk_->choose(std::move(numbers));
  const Place taken = pending[step.place];
  step.signature = std::hash<std::string>()(names);
  if (!distinct) step.gap = "threads of one host began equal operations, and cannot be told apart";
  // Changes queue up behind a held delivery, and their reader sees their order.
  const auto has_news = [](Place one) { return one->intent.listens; };
  touch({.everything = taken->intent.effect && std::ranges::any_of(pending, has_news)});
  taken_ = {taken->node, taken->id};
  taken_name_ = taken->intent.name;
  step.text = fmt::format("{}: {}", run_.hosts()[taken->node->host()].name, taken->intent.text());
  release(taken);
  if (walk_->steps().size() == kStepsMax) open();
}

void Gate::release(Place place) {
  Held held = std::move(*place);
  held_.erase(place);
  completed(held.node->host(), held.intent);
  begin({held.node, held.id}, held.intent);
  held.node->deliver(std::move(held.submit));
}

void Gate::flush(const HostedNode& node, std::optional<uint64_t> id) {
  touch({.everything = true});
  const auto is_meant = [&](const Held& one) { return one.node == &node && (!id || one.id == *id); };
  for (Place meant; (meant = std::ranges::find_if(held_, is_meant)) != held_.end();) {
    while (ahead(node, meant->intent, meant) != meant) meant = ahead(node, meant->intent, meant);
    release(meant);
  }
}

void Gate::open() {
  note_rivals();
  touch({.everything = !held_.empty()});
  open_ = true;
}

}  // namespace aspen::simulation
