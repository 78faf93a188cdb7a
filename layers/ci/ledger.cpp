#include "layers/ci/ledger.hpp"

#include "layers/support/basics.hpp"

namespace ci {
namespace {

constexpr size_t kLogPartBytesMax = 256 << 10;
constexpr uint64_t kListedRunsMax = 200;

string checked_repo(string name) {
  if (!is_name(name, ".-", 100))
    throw Error(Code::kInvalidArgument, backquoted(name) + " is not a repository's name");
  return name;
}

uint64_t number_in(const std::optional<aspen::Entry>& entry) {
  return entry ? std::strtoull(entry->value.c_str(), nullptr, 10) : 0;
}

}  // namespace

uint64_t last_number(const string& key) {
  return std::strtoull(key.c_str() + key.rfind('/') + 1, nullptr, 10);
}

bool Changes::wait(Clock::time_point deadline, const std::stop_token& stop) const {
  const aspen::Op<aspen::WatchBatch> next = watch_.next();
  const std::stop_callback cancel(stop, [&next] { next.cancel(); });
  if (!next.wait_for(deadline - Clock::now())) return false;
  next.get();
  return true;
}

Ledger::Ledger(aspen::Node of, const string& prefix, string name)
    : node(std::move(of)),
      root(prefix),
      repo(checked_repo(std::move(name))),
      base(prefix + repo + "/"),
      work_(prefix + ".work/" + repo + "/") {}

Run Ledger::decode(uint64_t number, const std::optional<aspen::Entry>& entry) const {
  if (!entry) throw Error(Code::kNotFound, repo + " has no run " + std::to_string(number));
  Run run = run_from(entry->value);
  run.repo = repo;  // the key decides whose secrets and files the run gets
  run.run = number;
  return run;
}

Run Ledger::view(const aspen::Entry& entry, uint64_t revision) const {
  Run run = decode(last_number(entry.key), entry);
  if (run.state != "running") return run;
  const aspen::Page page =
      node.kv_range({.prefix = work(run.run), .keys_only = true, .revision = revision}).get();
  for (StepState& step : run.steps) {
    if (step.state != "running" ||
        std::ranges::count(page.entries, claim(run.run, step.name), &aspen::Entry::key) > 0)
      continue;
    step.state = "queued";
    step.error = "its runner was lost";
  }
  return run;
}

Run Ledger::get(uint64_t number) const {
  const string prefix = number == 0 ? base + "runs/" : run_key(number);
  const aspen::Page page = node.kv_range({.prefix = prefix, .limit = 1, .reverse = true}).get();
  if (!page.entries.empty()) return view(page.entries[0], page.revision);
  if (number == 0)
    throw Error(Code::kNotFound, repo + " has no runs; they need a pipeline and `aspen ci runner`");
  return decode(number, std::nullopt);
}

RunPage Ledger::list(const RunQuery& query) const {
  if (query.limit < 1 || query.limit > kListedRunsMax)
    throw Error(Code::kInvalidArgument, "the limit must be from 1 to 200");
  const uint64_t before = query.before == 0 ? UINT64_MAX : query.before;
  RunPage result;
  if (query.commit.empty()) {
    const aspen::Page page =
        node.kv_range({.start = run_key(0), .end = run_key(before), .limit = query.limit, .reverse = true})
            .get();
    for (const aspen::Entry& entry : page.entries) result.runs.push_back(view(entry, page.revision));
    result.more = page.more;
    return result;
  }
  if (query.commit.size() < 7 || query.commit.find_first_not_of("0123456789abcdef") != string::npos)
    throw Error(Code::kInvalidArgument,
                "give at least 7 digits of the commit's id, as `git rev-parse` prints it");
  std::vector<uint64_t> numbers;
  for (const aspen::Entry& entry :
       node.kv_scan({.prefix = base + "commits/" + query.commit, .keys_only = true})) {
    if (last_number(entry.key) < before) numbers.push_back(last_number(entry.key));
  }
  std::ranges::sort(numbers, std::greater());
  result.more = numbers.size() > query.limit;
  numbers.resize(std::min<size_t>(numbers.size(), query.limit));
  for (const uint64_t number : numbers) {
    const aspen::Page page = node.kv_range({.prefix = run_key(number)}).get();
    if (!page.entries.empty()) result.runs.push_back(view(page.entries[0], page.revision));
  }
  return result;
}

uint64_t Ledger::newest() const {
  return number_in(node.kv_get(base + "last").get());
}

uint64_t Ledger::run_ahead_of(const Run& run) const {
  // One revision, because a run's keys come and go as its steps follow one another.
  uint64_t seen = 0;
  aspen::RangeOptions earlier{.start = work_, .end = work(run.run), .keys_only = true};
  earlier.reverse = true;
  for (const aspen::Entry& entry : node.kv_scan(earlier)) {
    const uint64_t number = std::strtoull(entry.key.c_str() + work_.size(), nullptr, 10);
    if (entry.key == work(number) || std::exchange(seen, number) == number) continue;
    const std::optional<aspen::Entry> other = node.kv_get(run_key(number)).get();
    if (other ? decode(number, other).ref == run.ref : entry.key.ends_with("/busy")) return number;
  }
  return 0;
}

std::optional<Run> Ledger::unless_repeated(aspen::Transaction& txn, uint64_t number) const {
  Run run = decode(number, txn.get(run_key(number)).get());
  const string index = base + "commits/" + run.commit + "/";
  for (const aspen::Entry& entry :
       txn.range({.start = index + padded(number + 1), .end = layers::prefix_end(index)}).get().entries) {
    const std::optional<aspen::Entry> later = node.kv_get(run_key(last_number(entry.key))).get();
    if (later && run_from(later->value).ref == run.ref) return std::nullopt;
  }
  return run;
}

aspen::BlobReader Ledger::open_blob(const string& digest, const string& pin) const {
  aspen::BlobReader reader = node.blob_open(digest).get();
  if (std::ranges::count(reader.info().get().pins, pin) == 0)
    throw Error(Code::kNotFound, "the blob " + digest + " has lost its pin " + pin);
  return reader;
}

LogPart Ledger::log(uint64_t number, const string& step, uint32_t attempt, uint64_t offset) const {
  // The run comes first: once it shows that the attempt has ended, the log is complete.
  Run run = get(number);
  const StepState& state = run.step(step);
  if (attempt > state.attempt)
    throw Error(Code::kNotFound, "the step " + step + " has no attempt " + std::to_string(attempt));
  LogPart part{{}, attempt == 0 ? state.attempt : attempt, false};
  const bool ended =
      part.attempt == 0 ? state.ended() : part.attempt < state.attempt || state.state != "running";
  const string prefix = logs(run.run, step, part.attempt);
  const aspen::Page chunks =
      node.kv_range({.start = prefix + padded(offset + 1), .end = prefix + "blob", .limit = 64}).get();
  if (const auto whole = node.kv_get(prefix + "blob", {.revision = chunks.revision}).get()) {
    const aspen::BlobReader reader = open_blob(whole->value, pin(run.run));
    const uint64_t size = reader.info().get().size;
    if (offset < size) part.bytes = reader.read(offset, kLogPartBytesMax).get();
    part.done = offset + part.bytes.size() >= size;
    return part;
  }
  for (const aspen::Entry& chunk : chunks.entries) {
    // Chunks overlap after a write whose outcome was unknown.
    const uint64_t wanted = last_number(chunk.key) - offset - part.bytes.size();
    part.bytes +=
        string_view(chunk.value).substr(chunk.value.size() - std::min<uint64_t>(wanted, chunk.value.size()));
  }
  part.done = ended && !chunks.more && part.bytes.size() <= kLogPartBytesMax;
  part.bytes.resize(std::min(part.bytes.size(), kLogPartBytesMax));
  return part;
}

void Ledger::read_artifact(const Artifact& artifact, uint64_t number,
                           const std::function<void(string_view)>& sink, const std::stop_token& stop) const {
  const aspen::BlobReader reader = open_blob(artifact.digest, pin(number));
  for (uint64_t offset = 0; offset < artifact.size; offset += 1U << 20U)
    sink(reader.read(offset, 1U << 20U).get(stop));
}

void Ledger::store(aspen::Transaction& txn, const Run* before, Run& run) const {
  run.advance(layers::unix_ms());
  const string text = layers::json_text(json_of(run));
  if (before != nullptr && text == layers::json_text(json_of(*before))) return;
  for (size_t i = 0; i < run.steps.size(); ++i) {
    const StepState &step = run.steps[i], *old = before != nullptr ? &before->steps[i] : nullptr;
    const bool was_active = old != nullptr && old->active();
    if (step.active() && !was_active) txn.put(work(run.run, step.name), step.executor);
    if (!step.active() && was_active) txn.erase(work(run.run, step.name));
    if (was_active && old->state == "running" && step.state != "running")
      txn.erase(claim(run.run, step.name));
  }
  if (before == nullptr || before->state != run.state) txn.put(work(run.run), "");
  txn.put(logs(run.run), "");
  txn.put(run_key(run.run), text);
}

Run Ledger::add(aspen::Transaction& txn, Run run, const Json& pipeline, const string& forge) const {
  run.run = 1 + number_in(txn.get(base + "last").get());
  forge == kForgePrefix ? txn.erase(base + "forge") : txn.put(base + "forge", forge);
  if (pipeline.contains("ordered") && pipeline.at("ordered") == true)
    txn.put(order_key(run), std::to_string(run.run));
  txn.put(base + "last", std::to_string(run.run) + " " + run.repo_id);
  txn.put(base + "commits/" + run.commit + "/" + padded(run.run), "");
  txn.put(pipeline_key(run.run), layers::json_text(pipeline));
  store(txn, nullptr, run);
  return run;
}

string Ledger::forge_prefix() const {
  const std::optional<aspen::Entry> entry = node.kv_get(base + "forge").get();
  return entry ? entry->value : kForgePrefix;
}

string Ledger::repo_id() const {
  const std::optional<aspen::Entry> last = node.kv_get(base + "last").get();
  return last ? last->value.substr(last->value.find(' ') + 1) : "";
}

Run Ledger::update(uint64_t number, const std::function<void(Run&, aspen::Transaction&)>& change) const {
  return node.transact([&](aspen::Transaction& txn) {
    const Run before = decode(number, txn.get(run_key(number)).get());
    Run run = before;
    change(run, txn);
    store(txn, &before, run);
    return run;
  });
}

void Ledger::pin_artifacts(aspen::Transaction& txn, uint64_t number, const StepState& step) const {
  size_t index = 0;
  for (const Artifact& artifact : step.artifacts) {
    txn.pin(artifact.digest, pin(number));
    // A later attempt replaces the step's list, so erase() must find these pins elsewhere.
    if (step.state != "passed")
      txn.put(logs(number, step.name, step.attempt) + "kept/" + std::to_string(index++) + "/blob",
              artifact.digest);
  }
  if (step.state != "passed" || std::ranges::none_of(step.artifacts, &Artifact::is_archive)) return;
  const std::optional<aspen::Entry> stored = txn.get(pipeline_key(number)).get();
  if (!stored) return;
  Json pipeline = layers::parse_json(stored->value);
  pipeline[kPipelineFormat] = 2;
  txn.put(stored->key, layers::json_text(pipeline));
}

Run Ledger::cancel(uint64_t number) const {
  return update(number, [](Run& run, aspen::Transaction&) { run.cancel(layers::unix_ms()); });
}

Run Ledger::retry(uint64_t number) const {
  return update(number, [&](Run& run, aspen::Transaction& txn) {
    if (!txn.get(pipeline_key(number)).get()) throw Error(Code::kNotFound, run.title() + " is being removed");
    if (const uint64_t later = number_in(txn.get(order_key(run)).get()); later > number) {
      throw Error(Code::kInvalidArgument, "the runs of " + run.ref + " are ordered, and run " +
                                              std::to_string(later) +
                                              " is newer; retry that one, or push again");
    }
    run.retry();
  });
}

void Ledger::remove(uint64_t number) const {
  // Only deletions, which a full store accepts. Without its pipeline the run cannot be retried meanwhile.
  const Run run = update(number, [&](Run& found, aspen::Transaction& txn) {
    if (!found.ended())
      throw Error(Code::kInvalidArgument, found.title() + " has not ended; cancel it first");
    txn.erase(pipeline_key(number));
  });
  erase(run);
}

void Ledger::erase(const Run& run) const {
  const uint64_t number = run.run;
  // One batch for each, because a batch holds a limited number of pins.
  for (const StepState& step : run.steps) {
    aspen::Batch batch;
    for (const Artifact& each : step.artifacts) batch.unpin(each.digest, pin(number));
    if (!step.artifacts.empty()) node.kv_apply(batch).get();
  }
  for (const aspen::Entry& entry : node.kv_scan({.prefix = logs(number), .keys_only = true})) {
    if (const auto whole = entry.key.ends_with("/blob") ? node.kv_get(entry.key).get() : std::nullopt)
      node.kv_apply(aspen::Batch().unpin(whole->value, pin(number)).erase(entry.key)).get();
  }
  node.kv_delete_range(logs(number), layers::prefix_end(logs(number))).get();
  aspen::Batch batch;
  batch.erase(run_key(number)).erase(work(number));
  node.kv_apply(batch.erase(base + "commits/" + run.commit + "/" + padded(number))).get();
  forget_order(run);
}

// The key stays while the ref has a run that could be retried.
void Ledger::forget_order(const Run& run) const {
  const std::optional<aspen::Entry> order = node.kv_get(order_key(run)).get();
  if (!order) return;
  for (const aspen::Entry& entry : node.kv_scan({.prefix = base + "runs/"})) {
    if (run_from(entry.value).ref == run.ref) return;
  }
  node.kv_apply(aspen::Batch().check(order->key, aspen::If::revision(order->mod_revision)).erase(order->key))
      .get();
}

void Ledger::prune(uint64_t keep) const {
  const uint64_t last = newest();
  if (last <= keep) return;
  for (const aspen::Entry& entry : node.kv_scan({.start = run_key(0), .end = run_key(last - keep + 1)})) {
    const Run run = decode(last_number(entry.key), entry);
    try {
      // The forge must learn the result first.
      if (run.ended() && !node.kv_get(work(run.run)).get()) remove(run.run);
    } catch (const Error& error) {
      if (error.code != Code::kNotFound) throw;  // another runner was quicker
    }
  }
}

void Ledger::remove_others(const string& kept_id) const {
  for (const aspen::Entry& entry : node.kv_scan({.prefix = base + "runs/"})) {
    if (run_from(entry.value).repo_id == kept_id) continue;
    // Without its claims its attempts stop and record nothing, and without its pipeline none begins.
    const uint64_t number = last_number(entry.key);
    node.kv_apply(aspen::Batch().erase(pipeline_key(number)).erase_range(work(number), work(number + 1)))
        .get();
    if (const auto stopped = node.kv_get(entry.key).get()) erase(decode(number, stopped));
  }
}

}  // namespace ci
