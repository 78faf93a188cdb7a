#include "layers/deploy/target.hpp"

#include "layers/support/basics.hpp"
#include "layers/support/text.hpp"

namespace deploy {
namespace {

using aspen::Code;
using aspen::Error;

constexpr size_t kHostsMax = 256, kTargetsMax = 1000;

template <class Row>
Row parse_row(const aspen::Entry& entry) {
  try {
    Row row = layers::parse_json(entry.value).get<Row>();
    if constexpr (std::is_same_v<Row, Rollout>) row.limits.check();
    if constexpr (std::is_same_v<Row, Host>) check_name("host", row.name);
    return row;
  } catch (const std::exception&) {
    throw Error(Code::kWrongKind,
                "the key `" + layers::display(entry.key, 200) + "` was not written by this layer; delete it");
  }
}

std::string problem_at_turn(const Rollout& rollout, const std::vector<Host>& hosts) {
  const Step* step = rollout.turn();
  const auto host = step == nullptr ? hosts.end() : std::ranges::find(hosts, step->host, &Host::name);
  return host == hosts.end() ? "its launcher does not answer" : host->problem;
}

// The changes that need no act of a host.
bool advance(Rollout& rollout, const std::vector<Host>& hosts) {
  aspen::Strings present;
  for (const Host& host : hosts) present.push_back(host.name);
  return rollout.drop_absent(present, layers::unix_ms()) ||
         rollout.expire(problem_at_turn(rollout, hosts), layers::unix_ms());
}

// An absent host has no row, so only the last rollout knows its name.
std::string absence_note(const Rollout& last, const std::vector<Step>& present) {
  constexpr size_t kNamesColumnsMax = 500;
  std::string names;
  for (const Step& step : last.steps) {
    if (std::ranges::count(present, step.host, &Step::host) == 0)
      names += (names.empty() ? "" : ", ") + step.host;
  }
  return names.empty() ? ""
                       : "absent hosts restart when they return: " + layers::display(names, kNamesColumnsMax);
}

}  // namespace

Target::Target(aspen::Node node, const std::string& prefix, const std::string& name, aspen::Duration timeout)
    : node_(std::move(node)), name_(name), keys_(prefix + name + "/"), timeout_(timeout) {
  check_name("target", name);
  if (name == kMembers && !node_.store_name().empty())
    throw Error(Code::kInvalidArgument, "the members' rollouts are in the default store; leave out --store");
}

aspen::Strings Target::names(const aspen::Node& node, const std::string& prefix) {
  aspen::Strings found;
  // Names start with a digit or a letter. '0' follows '/', so NAME0 is the first key after those of NAME.
  for (std::string start = prefix + "0"; found.size() < kTargetsMax;) {
    const aspen::Page page =
        node.kv_range({.start = start, .end = prefix + "{", .limit = 1, .keys_only = true}).get();
    if (page.entries.empty()) break;
    const std::string rest = page.entries[0].key.substr(prefix.size());
    const size_t slash = rest.find('/');
    if (slash != std::string::npos) found.push_back(rest.substr(0, slash));
    start = prefix + rest.substr(0, slash) + (slash != std::string::npos ? '0' : '\0');
  }
  return found;
}

std::string Target::key_of(uint64_t id) const {
  const std::string number = std::to_string(id);
  return keys_ + "rollouts/" + std::string(20 - number.size(), '0') + number;
}

std::vector<Host> Target::hosts() const {
  std::vector<Host> all;
  for (const aspen::Entry& entry : node_.kv_scan({.timeout = timeout_, .prefix = keys_ + "hosts/"})) {
    all.push_back(parse_row<Host>(entry));
    if (all.size() > kHostsMax) break;
  }
  return all;
}

void Target::report(const Host& host, uint64_t lease) const {
  const std::string key = keys_ + "hosts/" + host.name;
  const auto write = [&](aspen::Transaction& txn) {
    const std::optional<aspen::Entry> entry = txn.get(key, {.timeout = timeout_}).get();
    if (entry && parse_row<Host>(*entry).instance != host.instance)
      throw Error(Code::kInUse, "another host is called " + host.name + "; choose another --name");
    const std::string text = layers::json_text(host);
    if (!entry || entry->value != text || entry->lease != lease) txn.put(key, text, lease);
  };
  node_.transact(write, {.timeout = timeout_});
}

std::string Target::take_turn(const std::string& host, uint64_t lease) const {
  const auto write = [&](aspen::Transaction& txn) -> std::string {
    const std::optional<aspen::Entry> entry = txn.get(keys_ + "turn", {.timeout = timeout_}).get();
    if (entry && entry->value != host) return layers::display(entry->value, 64);
    if (!entry || entry->lease != lease) txn.put(keys_ + "turn", host, lease);
    return "";
  };
  return node_.transact(write, {.timeout = timeout_});
}

void Target::end_turn(const std::string& host) const {
  const auto write = [&](aspen::Transaction& txn) {
    const std::optional<aspen::Entry> entry = txn.get(keys_ + "turn", {.timeout = timeout_}).get();
    if (entry && entry->value == host) txn.erase(entry->key);
  };
  node_.transact(write, {.timeout = timeout_});
}

std::vector<Rollout> Target::history(uint64_t count) const {
  std::vector<Rollout> all;
  const aspen::RangeOptions range{
      .timeout = timeout_, .prefix = keys_ + "rollouts/", .limit = count, .reverse = true};
  for (const aspen::Entry& entry : node_.kv_scan(range)) {
    all.push_back(parse_row<Rollout>(entry));
    if (all.size() == count) break;
  }
  return all;
}

std::optional<Rollout> Target::newest() const {
  std::vector<Rollout> found = history(1);
  return found.empty() ? std::nullopt : std::optional(std::move(found[0]));
}

bool Target::update(const Rollout& rollout, const std::function<bool(Rollout&)>& change) const {
  const auto write = [&](aspen::Transaction& txn) {
    const std::optional<aspen::Entry> entry = txn.get(key_of(rollout.id), {.timeout = timeout_}).get();
    if (!entry) return false;
    Rollout stored = parse_row<Rollout>(*entry);
    if (stored.token != rollout.token || !change(stored)) return false;
    txn.put(entry->key, layers::json_text(stored));
    return true;
  };
  return node_.transact(write, {.timeout = timeout_});
}

void Target::enforce_deadline(Rollout& rollout) const {
  if (!rollout.active()) return;
  const std::vector<Host> all = hosts();
  Rollout result = rollout;
  if (!advance(result, all)) return;
  update(rollout, [&](Rollout& stored) {
    const bool changed = advance(stored, all);
    result = stored;
    return changed;
  });
  rollout = result;
}

Json Target::status() const {
  std::optional<Rollout> rollout = newest();
  const std::vector<Host> all = hosts();
  // As the next writer will store it: a reader's ticket need not allow that.
  if (rollout) advance(*rollout, all);
  return {{"name", name_},
          {"release", rollout ? rollout->current() : Release()},
          {"hosts", all},
          {"rollout", rollout ? Json(*rollout) : Json()}};
}

void Target::require_idle() const {
  std::optional<Rollout> last = newest();
  if (last) enforce_deadline(*last);
  if (!last || !last->active()) return;
  throw Error(Code::kInUse, "rollout " + std::to_string(last->id) + " of `" + name_ + "` is still " +
                                word_for(last->state) + "; use `aspen deploy wait` or `aspen deploy revert`");
}

void Target::check_members(const std::vector<Host>& hosts, bool allow_downtime) const {
  const Json status = layers::parse_json(node_.status({.timeout = timeout_}).get());
  size_t voters = 0;
  for (const Json& member : status.at("members")) {
    const std::string id = member.at("node_id");
    voters += member.at("role") == "voter" ? 1 : 0;
    if (std::ranges::count(hosts, id, &Host::node_id) > 0) continue;
    throw Error(Code::kUnavailable, "the member " + id.substr(0, 8) +
                                        " has no launcher; start it with `aspen deploy launch members`, or "
                                        "remove it");
  }
  if (voters >= 3 || allow_downtime) return;
  throw Error(Code::kInvalidArgument,
              "with fewer than 3 voters the store stops during each restart, and a member cannot rejoin "
              "empty; add members, or make a backup and pass --allow-downtime");
}

std::vector<Step> Target::plan(bool allow_downtime) const {
  require_idle();
  std::vector<Host> all = hosts();
  if (all.empty()) {
    throw Error(Code::kNotFound,
                "`" + name_ + "` has no host; run `aspen deploy launch " + name_ + "` on each machine");
  }
  if (all.size() > kHostsMax) throw Error(Code::kLimitExceeded, "a target has at most 256 hosts");
  if (name_ == kMembers) check_members(all, allow_downtime);
  // Hosts that are down come first, because the others wait for them.
  std::ranges::stable_sort(all, {}, &Host::healthy);
  std::vector<Step> steps;
  for (const Host& host : all) steps.push_back({host.name});
  return steps;
}

Rollout Target::start(const Release& release, const Limits& limits, bool allow_downtime) const {
  verify(release, name_);
  limits.check();
  const std::vector<Rollout> before = history();
  const Release previous = before.empty() ? Release() : before[0].current();
  const auto runs_it = [&](const Host& host) { return host.healthy && host.digest == release.digest; };
  // The row is still written, because the signature may be by a new key.
  const bool repeated = previous.digest == release.digest && std::ranges::all_of(hosts(), runs_it);
  return append({.token = layers::random_hex(8),
                 .cause = repeated ? "nothing changed, because every host ran this release already" : "",
                 .release = release,
                 .previous = previous,
                 .steps = plan(allow_downtime),
                 .limits = limits},
                before);
}

Rollout Target::restart(const std::function<Limits(const Limits&)>& limits_after, bool allow_downtime) const {
  std::vector<Step> steps = plan(allow_downtime);
  const std::vector<Rollout> before = history();
  if (before.empty() || !before[0].current())
    throw Error(Code::kNotFound, "`" + name_ + "` has no release to restart; use `aspen deploy start`");
  const Release& release = before[0].current();
  for (const Host& host : hosts()) {
    if (!host.can_restart) {
      throw Error(Code::kUnsupported,
                  "the launcher of " + host.name +
                      " is too old for `restart`; upgrade its package and start it again");
    }
    // Members that wait for an operator would catch up after the restart.
    if (name_ == kMembers && host.release != release.digest) {
      throw Error(Code::kInvalidArgument,
                  host.name + " does not run the current release; use `aspen deploy start` or `revert`");
    }
  }
  const Limits limits = limits_after(before[0].limits);
  limits.check();
  for (Step& step : steps) step.state = Stage::kPrepared;
  return append({.token = std::string(kRestartMark) + layers::random_hex(8),
                 .cause = absence_note(before[0], steps),
                 .release = release,
                 .previous = release,
                 .steps = steps,
                 .limits = limits},
                before);
}

Rollout Target::revert() const {
  const std::string why = "an operator asked for a revert";
  if (std::optional<Rollout> last = newest(); last && last->active()) {
    const auto stop = [&](Rollout& stored) {
      const bool applies = stored.state == State::kReverting || stored.abandon("", why, layers::unix_ms());
      *last = stored;
      return applies;
    };
    if (update(Rollout(*last), stop)) return *last;
  }
  const std::vector<Rollout> before = history();
  const auto last = std::ranges::find_if(before, &Rollout::changes_release);
  if (last == before.end()) throw Error(Code::kNotFound, "`" + name_ + "` has no rollout to revert");
  if (last->state == State::kReverted) {
    throw Error(Code::kInvalidArgument,
                "rollout " + std::to_string(last->id) +
                    " is reverted already; to go further back, start an older release");
  }
  const bool after_refusal = last->state == State::kDeployed && before[0].state == State::kRefused;
  const std::string refusal = "rollout " + std::to_string(before[0].id) + " was refused and changed nothing";
  // Members can go back to their installation, which no `start` can name.
  if (name_ != kMembers && last->state == State::kDeployed && !last->previous) {
    throw Error(
        Code::kInvalidArgument,
        "`" + name_ + "` has no earlier release to go back to; start another release, or stop the launchers");
  }
  if (name_ != kMembers && after_refusal)
    throw Error(Code::kInvalidArgument, refusal + "; to go further back, start an older release");
  Rollout again = *last;
  again.state = State::kReverting;
  again.cause = why;
  if (after_refusal) again.cause += "; " + refusal + ", so this undoes rollout " + std::to_string(last->id);
  again.steps.clear();
  for (const Host& host : hosts()) again.steps.push_back({host.name, Stage::kDeployed});
  // Hosts that came later go back last, because they have never run the previous release.
  std::ranges::stable_sort(again.steps, {}, [&](const Step& step) { return last->step_of(step.host); });
  if (again.steps.empty()) again.cause += "; no launcher runs, so each host goes back when it returns";
  return append(again, before);
}

Rollout Target::append(Rollout rollout, const std::vector<Rollout>& before) const {
  rollout.id = before.empty() ? 1 : before[0].id + 1;
  rollout.started_ms = layers::unix_ms();
  rollout.settle(rollout.started_ms);
  aspen::Batch batch;
  batch.check(key_of(rollout.id), aspen::If::absent()).put(key_of(rollout.id), layers::json_text(rollout));
  if (!before.empty()) batch.check(key_of(before[0].id), aspen::If::present());
  batch.pin(rollout.release.blob, keys_ + std::to_string(rollout.id));
  if (rollout.previous) batch.pin(rollout.previous.blob, keys_ + std::to_string(rollout.id));
  batch.unpin(rollout.release.blob, upload_pin());
  if (before.size() == kRolloutsKept) {
    const bool revert_needs_oldest =
        std::ranges::find_if(before, &Rollout::changes_release) == before.end() - 1;
    forget(batch, before[kRolloutsKept - (revert_needs_oldest ? 2 : 1)]);
  }
  if ((before.empty() || !before[0].active()) && node_.kv_apply(batch, {.timeout = timeout_}).get().succeeded)
    return rollout;
  throw Error(Code::kInUse, "another rollout of `" + name_ + "` ran meanwhile; see `aspen deploy status`");
}

void Target::forget(aspen::Batch& batch, const Rollout& rollout) const {
  const std::string pin = node_.name_in_store(keys_ + std::to_string(rollout.id));
  batch.erase(key_of(rollout.id)).unpin(rollout.release.blob, pin);
  if (rollout.previous) batch.unpin(rollout.previous.blob, pin);
}

void Target::remove() const {
  require_idle();
  const std::vector<Rollout> all = history();
  if (all.empty()) throw Error(Code::kNotFound, "`" + name_ + "` has no rollouts");
  aspen::Batch batch;
  batch.check(key_of(all[0].id + 1), aspen::If::absent());
  for (const Rollout& rollout : all) forget(batch, rollout);
  if (all[0].active() || !node_.kv_apply(batch, {.timeout = timeout_}).get().succeeded)
    throw Error(Code::kInUse, "a rollout of `" + name_ + "` has just started");
}

}  // namespace deploy
