#include "core/modules/projection/folds.h"

#include "core/base/base32.h"
#include "core/base/codes.h"
#include "core/module/access.h"
#include "core/rt/timeout.h"

namespace aspen::projection {
namespace {

constexpr std::string_view kModelCheckpoints = "aspen.";
constexpr size_t kIdRandomBytes = 10;
constexpr size_t kImportBatchBytes = 1u << 20;

std::vector<Item> items_of(const std::vector<RowPtr>& rows) {
  std::vector<Item> items;
  items.reserve(rows.size());
  for (const RowPtr& row : rows) items.push_back(row->item);
  return items;
}

Event event_of(Action action, std::string id, WriteOptions options, rt::Env& env) {
  Event event{.type = static_cast<Event::Type>(action), .id = std::move(id)};
  if (action == Action::create && event.id.empty()) {
    Bytes random(kIdRandomBytes, '\0');
    env.random(random.data(), random.size());
    event.id = base32_encode(random);
  }
  if (options.has_text) event.text = std::move(options.text);
  if (options.has_tags) event.tags = std::move(options.tags);
  if (options.has_source) event.source = std::move(options.source);
  if (options.mark != Mark::any) event.marked = options.mark == Mark::yes;
  return event;
}

// Waits until the fold has seen what `append` adds.
rt::Task<Result<>> append_and_wait(rt::Cx& cx, Fold& fold, module::Ordered<eventlog::Appended>& append) {
  ASPEN_CO_TRY(const eventlog::Appended appended, co_await append(cx));
  Result<> folded = co_await fold.wait(cx, appended.end, true);
  if (!folded) folded.error().applied = Applied::MAYBE;
  co_return folded;
}

}  // namespace

rt::Task<Result<>> Folds::stop(rt::Cx& /*cx*/) {
  while (!folds_.empty()) close(folds_.begin()->first);
  watches_.clear();
  co_return Result<>();
}

module::Counters Folds::status() const {
  const auto failed = [](const auto& entry) { return !entry.second.fold->usable(); };
  return {{"open", folds_.size()},
          {"failed", static_cast<uint64_t>(std::ranges::count_if(folds_, failed))},
          {"watches", watches_.size()},
          {"queries_total", queries_}};
}

rt::Task<std::vector<module::Diagnosis>> Folds::find_problems(rt::Cx& cx, DurationNs patience) {
  if (patience > 0)
    (void)co_await rt::timeout(cx, patience, [this](rt::Cx& task) { return mesh_.enter(task); });
  co_return diagnose_stopped(mesh_, context_.identity.membership);
}

Result<Folds::Open> Folds::find(uint64_t fold) const {
  if (const auto found = folds_.find(fold); found != folds_.end()) return found->second;
  return std::unexpected(Error(Code::CANCELLED, Applied::NO, "the fold is closed"));
}

Result<Folds::Open> Folds::find_model(uint64_t fold) const {
  ASPEN_TRY(Open open, find(fold));
  if (!open.model) return aspen::fail(code::WRONG_KIND, "the fold is a program's; this call needs a model");
  ASPEN_CHECK(open.fold->usable());
  return open;
}

std::shared_ptr<Folds::Watch> Folds::find_watch(uint64_t watch) const {
  const auto found = watches_.find(watch);
  return found != watches_.end() ? found->second : nullptr;
}

rt::Task<Result<uint64_t>> Folds::add(rt::Cx& cx, std::string log, FoldOptions options, Open open) {
  if (folds_.size() >= kFoldsMax)
    co_return aspen::fail(Code::LIMIT_EXCEEDED, "{} folds are open, which is the limit; close one",
                          kFoldsMax);
  std::shared_ptr<Reducer> reducer = open.program;
  if (open.model) reducer = open.model;
  open.fold = std::make_shared<Fold>(context_, logs_, std::move(log), std::move(options), std::move(reducer));
  const uint64_t id = ++last_id_;
  folds_[id] = open;
  open.fold->on_failure = [this, id, name = open.fold->log()] {
    if (mesh_.offer(stopped_offer(name))) offered_.insert(id);
  };
  Result<> opened = co_await open.fold->open(cx);
  if (opened) co_return id;
  close(id);
  co_return forward_error(std::move(opened));
}

Result<uint64_t> Folds::add_watch(std::shared_ptr<Watch> watch) {
  if (watches_.size() >= kWatchesMax)
    return aspen::fail(Code::LIMIT_EXCEEDED, "{} watches are open, which is the limit; close one",
                       kWatchesMax);
  watches_[++last_id_] = std::move(watch);
  return last_id_;
}

void Folds::close(uint64_t fold) {
  if (offered_.erase(fold) > 0) mesh_.withdraw(stopped_offer(folds_.at(fold).fold->log()));
  const auto entry = folds_.extract(fold);
  if (!entry) return;
  entry.mapped().fold->close();
  if (entry.mapped().program) entry.mapped().program->close();
}

void Folds::close_watch(uint64_t watch) {
  const auto entry = watches_.extract(watch);
  if (!entry) return;
  entry.mapped()->closed = true;
  entry.mapped()->fold->changed().notify_all();
}

rt::Task<Result<FoldInfo>> Folds::wait(rt::Cx& cx, uint64_t fold, uint64_t position, bool local,
                                       uint64_t log_id) {
  ASPEN_CO_TRY(const Open open, find(fold));
  ASPEN_CO_CHECK(co_await open.fold->wait(cx, position, local, log_id));
  co_return open.fold->info();
}

rt::Task<Result<FoldInfo>> Folds::info(rt::Cx& /*cx*/, uint64_t fold) {
  ASPEN_CO_TRY(const Open open, find(fold));
  co_return open.fold->info();
}

rt::Task<Result<FoldInfo>> Folds::checkpoint(rt::Cx& cx, uint64_t fold) {
  ASPEN_CO_TRY(const Open open, find(fold));
  ASPEN_CO_CHECK(co_await open.fold->checkpoint(cx));
  co_return open.fold->info();
}

rt::Task<Result<>> Folds::erase_checkpoint(rt::Cx& cx, std::string log, std::string name) {
  ASPEN_CO_CHECK(module::check_name("log name", log));
  ASPEN_CO_CHECK(module::check_name("checkpoint name", name));
  CheckpointRows rows(*context_.store, log, name);
  co_return co_await rows.erase(cx);
}

rt::Task<Result<uint64_t>> Folds::open(rt::Cx& cx, std::string log, FoldOptions options) {
  if (!options.checkpoint.empty()) ASPEN_CO_CHECK(module::check_name("checkpoint name", options.checkpoint));
  if (options.checkpoint.starts_with(kModelCheckpoints)) {
    co_return aspen::fail(Code::INVALID_ARGUMENT, "checkpoint names that begin with \"{}\" are reserved",
                          kModelCheckpoints);
  }
  co_return co_await add(cx, std::move(log), std::move(options), {.program = std::make_shared<Program>()});
}

rt::Task<Result<std::vector<Work>>> Folds::next_work(rt::Cx& cx, uint64_t fold) {
  const Result<Open> open = find(fold);
  if (!open) co_return std::vector<Work>();
  if (!open->program) co_return aspen::fail(code::WRONG_KIND, "the fold is a model, which the engine runs");
  co_return co_await open->program->next(cx);
}

void Folds::answer(uint64_t fold, uint64_t work, Bytes data) {
  if (const Result<Open> open = find(fold); open && open->program)
    open->program->answer(work, std::move(data));
}

void Folds::fail(uint64_t fold, uint64_t work, std::string message) {
  if (const Result<Open> open = find(fold); open && open->program)
    open->program->fail(work, std::move(message));
}

rt::Task<Result<uint64_t>> Folds::watch_state(rt::Cx& cx, uint64_t fold, uint64_t position, bool local,
                                              uint64_t log_id) {
  ASPEN_CO_TRY(const Open open, find(fold));
  ASPEN_CO_CHECK(co_await open.fold->wait(cx, position, local, log_id));
  co_return add_watch(std::make_shared<Watch>(Watch{open.fold}));
}

rt::Task<Result<std::vector<State>>> Folds::next_state(rt::Cx& cx, uint64_t id) {
  const std::shared_ptr<Watch> watch = find_watch(id);
  while (watch && !watch->closed && !watch->fold->closed()) {
    Fold& fold = *watch->fold;
    ASPEN_CO_CHECK(fold.usable());
    if (watch->delivered && watch->delivered->position == fold.position()) {
      ASPEN_CO_CHECK(co_await fold.changed().wait(cx));
      continue;
    }
    auto taken = co_await fold.snapshot(cx);
    if (fold.closed()) break;
    ASPEN_CO_TRY(const auto snapshot, std::move(taken));
    if (!snapshot->state) co_return std::unexpected(snapshot->state.error());
    const auto previous = std::exchange(watch->delivered, snapshot);
    if (!previous || *previous->state != *snapshot->state)
      co_return std::vector<State>{{snapshot->position, *snapshot->state}};
  }
  co_return std::vector<State>();
}

rt::Task<Result<uint64_t>> Folds::open_model(rt::Cx& cx, ModelKind kind, std::string log) {
  // A record that is no event must not make the model unusable for good.
  FoldOptions options{.checkpoint = fmt::format("{}{}", kModelCheckpoints, noun_of(kind)),
                      .skip_errors = true};
  return add(cx, std::move(log), std::move(options), {.model = std::make_shared<Model>(kind)});
}

module::Ordered<Item> Folds::write(uint64_t fold, Action action, std::string id, WriteOptions options) {
  Result<Open> open = find_model(fold);
  if (!open) return module::ready<Item>(forward_error(std::move(open)));
  rt::Env& env = context_.executor.env();
  Event event = event_of(action, std::move(id), std::move(options), env);
  if (Result<> valid = check_event(open->model->kind(), event); !valid)
    return module::ready<Item>(forward_error(std::move(valid)));
  auto receipt = std::make_unique<Model::Receipt>(open->model, env);
  event.request = receipt->request;
  auto append = logs_.append(open->fold->log(), {encode_event(open->model->kind(), event)},
                             {.log_id = open->fold->log_id()});
  return [fold = open->fold, receipt = std::move(receipt),
          append = std::move(append)](rt::Cx& cx) mutable -> rt::Task<Result<Item>> {
    ASPEN_CO_CHECK(co_await append_and_wait(cx, *fold, append));
    ASPEN_CO_TRY(const RowChange change, std::move(receipt->outcome));
    if (change.before || change.after) co_return (change.after ? change.after : change.before)->item;
    co_return std::unexpected(
        Error(Code::NOT_FOUND, Applied::MAYBE, "the log was deleted; open the model again"));
  };
}

rt::Task<Result<std::vector<RowPtr>>> Folds::select(rt::Cx& cx, uint64_t fold, Query query,
                                                    std::weak_ptr<PendingChanges> watch) {
  ASPEN_CO_TRY(const Open open, find_model(fold));
  ++queries_;
  ASPEN_CO_CHECK(co_await open.fold->wait(cx, query.position, query.local));
  co_return co_await open.model->select(cx, std::move(query), std::move(watch));
}

rt::Task<Result<std::vector<Item>>> Folds::query(rt::Cx& cx, uint64_t fold, Query query) {
  ASPEN_CO_TRY(const std::vector<RowPtr> rows, co_await select(cx, fold, std::move(query), {}));
  co_return items_of(rows);
}

rt::Task<Result<Count>> Folds::count(rt::Cx& cx, uint64_t fold, Query query) {
  ASPEN_CO_TRY(const std::vector<RowPtr> rows, co_await select(cx, fold, std::move(query), {}));
  co_return Count{rows.size()};
}

rt::Task<Result<uint64_t>> Folds::watch_items(rt::Cx& cx, uint64_t fold, Query query) {
  if (query.limit != 0) co_return aspen::fail(Code::INVALID_ARGUMENT, "a watch takes no limit");
  ASPEN_CO_TRY(const Open open, find_model(fold));
  auto watch =
      std::make_shared<Watch>(Watch{.fold = open.fold, .changes = std::make_shared<PendingChanges>(query)});
  ASPEN_CO_TRY(watch->initial, co_await select(cx, fold, std::move(query), watch->changes));
  co_return add_watch(std::move(watch));
}

rt::Task<Result<std::vector<Item>>> Folds::initial_items(rt::Cx& /*cx*/, uint64_t id) {
  const std::shared_ptr<Watch> watch = find_watch(id);
  co_return watch ? items_of(std::exchange(watch->initial, {})) : std::vector<Item>();
}

rt::Task<Result<std::vector<Item>>> Folds::next_items(rt::Cx& cx, uint64_t id) {
  const std::shared_ptr<Watch> watch = find_watch(id);
  while (watch && !watch->closed && !watch->fold->closed()) {
    if (!watch->changes->empty()) co_return watch->changes->take();
    ASPEN_CO_CHECK(watch->fold->usable());
    ASPEN_CO_CHECK(co_await watch->fold->changed().wait(cx));
  }
  co_return std::vector<Item>();
}

rt::Task<Result<Bytes>> Folds::export_items(rt::Cx& cx, uint64_t fold) {
  ASPEN_CO_TRY(const Open open, find_model(fold));
  ASPEN_CO_CHECK(co_await open.fold->wait(cx, 0, false));
  co_return co_await open.model->snapshot(cx);
}

rt::Task<Result<Count>> Folds::import_items(rt::Cx& cx, uint64_t fold, Bytes lines) {
  ASPEN_CO_TRY(const Open open, find_model(fold));
  if (lines.size() > kImportBytesMax)
    co_return aspen::fail(Code::LIMIT_EXCEEDED, "the import is {} bytes; at most {}", lines.size(),
                          kImportBytesMax);
  ASPEN_CO_TRY(std::vector<Event> events, co_await open.model->parse_lines(cx, lines));
  Model::Receipt receipt(open.model, cx.env());
  for (size_t next = 0; next < events.size();) {
    const bool began = next > 0;
    std::vector<Bytes> records;
    for (size_t bytes = 0;
         next < events.size() && bytes < kImportBatchBytes && records.size() < kWorkRecordsMax;) {
      events[next].request = receipt.request;
      bytes += records.emplace_back(encode_event(open.model->kind(), events[next++])).size();
    }
    auto append = logs_.append(open.fold->log(), std::move(records), {.log_id = open.fold->log_id()});
    Result<> done = co_await append_and_wait(cx, *open.fold, append);
    const bool refused = done && !receipt.outcome;
    if (refused) done = std::unexpected(receipt.outcome.error());
    if (done) continue;
    if (began || refused) done.error().applied = Applied::MAYBE;
    co_return forward_error(std::move(done));
  }
  co_return Count{events.size()};
}

}  // namespace aspen::projection
