#include "core/kv/state_machine.h"

#include "core/base/assert.h"
#include "core/base/buggify.h"
#include "core/base/loss.h"
#include "core/base/mutant.h"
#include "core/kv/evaluator.h"
#include "core/kv/extension.h"
#include "core/kv/history.h"
#include "core/kv/index_commands.h"
#include "core/kv/index_numbers.h"
#include "core/kv/index_omissions.h"
#include "core/kv/layout.h"
#include "core/kv/limits.h"
#include "core/kv/lost_keys.h"
#include "core/kv/overlay.h"
#include "core/kv/quota_commands.h"
#include "core/kv/range_limits.h"
#include "core/kv/range_read.h"
#include "core/kv/revision.h"
#include "core/kv/snapshot.h"
#include "core/kv/tuple.h"
#include "core/raft/limits.h"

namespace aspen::kv {
namespace {

bool is_session(BytesView row_key) {
  auto name = layout::parse_row_name(row_key);
  return name && name->kind == layout::RowKind::session;
}

void raise(std::atomic<uint64_t>& number, uint64_t to) {
  uint64_t was = number.load(std::memory_order_relaxed);
  while (was < to && !number.compare_exchange_weak(was, to, std::memory_order_release)) {
  }
}

Result<PerKeyspace<ShareCounts>> count_all_leases(const store::Reader& rows, uint32_t generation) {
  PerKeyspace<ShareCounts> counts = {};
  for (Keyspace keyspace : kKeyspaces) {
    ASPEN_TRY(counts[keyspace], count_leases(rows, {generation, keyspace}));
  }
  return counts;
}

layout::LeaseRow put_lease_of(const Command& command, WallNs now) {
  const Op& put = command.transaction.then.front();
  return {.ttl = command.ttl,
          .granted = now,
          .keys = 1,
          .key_bytes = put.key.size(),
          .prefix = command.prefix,
          .value_bytes = put.value.size(),
          .share = command.share,
          .prefixes = command.prefixes,
          .for_put = true,
          .ends = command.lease_ends,
          .own_key = put.key};
}

// Of the past, or of the clients, of the store that it came from.
bool stays_behind(BytesView row_key) {
  auto name = layout::parse_row_name(row_key);
  if (!name) return false;
  return name->kind == layout::RowKind::session || name->kind == layout::RowKind::history ||
         name->kind == layout::RowKind::changes;
}

}  // namespace

// What one apply() has done so far, before it is written.
struct StateMachine::Span {
  Span(const store::Reader& before, uint32_t generation) : rows(before), generation(generation) {}

  Overlay rows;
  uint32_t generation;
  store::Batch others;  // rows that no command reads
  PerKeyspace<std::vector<ChangeSet>> changes;
  PerKeyspace<std::vector<LeaseNews>> leases;
  std::vector<Bytes> signals;
  DurationNs lease_time = 0;  // the latest that a put has brought

  // Of the command that is being applied.
  Revision* revision = nullptr;
  WallNs now = 0;
  uint64_t objects_bytes_max = 0;
  uint64_t digest = 0;
  bool has_finished = false;       // one of its revisions, which cannot be taken back
  std::optional<Revision> system;  // what the steps of a user's transaction change
};

// Writes a snapshot into a generation of its own, and makes that the state.
class StateMachine::Sink final : public raft::SnapshotSink {
 public:
  // The state is another store's, which this one begins with.
  enum class Of : uint8_t { group, other_store };

  Sink(StateMachine& machine, const raft::SnapshotMeta& meta, uint32_t generation, Of of,
       SnapshotParser::Place begin = {})
      : machine_(machine),
        store_(machine.store_),
        meta_(meta),
        generation_(generation),
        prefix_(layout::generation_prefix(generation)),
        of_(of),
        digest_(begin.sequence == 0 ? std::optional<uint64_t>(0) : std::nullopt),
        parser_(std::move(begin)) {}

  ~Sink() override {
    if (finished_ || kept_) return;
    store::Batch batch;
    batch.erase_range(prefix_, layout::generation_prefix(generation_ + 1));
    // Should it fail, the next open() erases what is left.
    (void)store_->write(std::move(batch), store::Sync::no);
  }

  Result<> write(BytesView chunk) override {
    // The store would keep all of it in memory.
    if (!ASPEN_MUTANT("kv-restore-fills-the-memory")) ASPEN_CHECK(store_->check_room());
    machine_.received_bytes_ += chunk.size();
    store::Batch batch;
    ASPEN_CHECK(parser_.parse(chunk, [&](BytesView key, BytesView value) -> Result<> {
      if (ASPEN_MUTANT("kv-snapshot-misses-sessions") && is_session(key)) return {};
      if (of_ == Of::other_store && stays_behind(key)) return {};
      batch.put(prefix_ + Bytes(key), value);
      return note(key, value);
    }));
    if (of_ == Of::group && !parser_.ended() && !ASPEN_MUTANT("kv-restore-place-not-stored")) {
      batch.put(unfinished_restore_key(generation_), encode(UnfinishedRestore{0, meta_, parser_.place()}));
    }
    // So that a crash meets what an unfinished restore has left.
    bool durable = ASPEN_BUGGIFY("kv-restore-synced");
    return of_own_disk(store_->write(std::move(batch), durable ? store::Sync::yes : store::Sync::no));
  }

  // Whatever it is, it is not the sender's fault; and the chunk was taken, so it cannot be given again.
  static Result<> of_own_disk(Result<> written) {
    if (!written)
      written.error().code = written.error().code == Code::OVERLOADED ? Code::UNAVAILABLE : Code::IO;
    return written;
  }

  uint64_t chunks() const override { return parser_.place().sequence; }
  void keep() override { kept_ = true; }

  Result<> finish() override {
    ASPEN_CHECK(parser_.finish());
    store::Store& store = *store_;
    ASPEN_TRY(std::optional<Bytes> row, store.get(layout::progress_key(generation_)));
    if (!row) return fail(Code::CORRUPT, "snapshot: it does not say what it has applied");
    ASPEN_TRY(layout::Progress progress, layout::decode_progress(*row));
    bool right = of_ == Of::group ? progress.applied == meta_.index : progress.applied <= meta_.index;
    if (!right && !ASPEN_MUTANT("kv-stale-snapshot-installed")) {
      return fail(Code::CORRUPT, "snapshot: it is of index {}, not {}", progress.applied, meta_.index);
    }
    if (of_ == Of::other_store) {
      progress.applied = meta_.index;
      if (!ASPEN_MUTANT("kv-begun-store-reads-the-past")) progress.compacted = meta_.index;
    }
    ASPEN_TRY(SessionTable sessions, SessionTable::load(store, generation_));
    ASPEN_TRY(Quotas quotas, Quotas::load(store, generation_));
    ASPEN_TRY(Indexes indexes, Indexes::load(store, generation_));
    ASPEN_TRY(PerKeyspace<ShareCounts> leases, count_all_leases(store, generation_));
    // Nearly all there is to write, while nothing is replaced yet: on a full disk it ends here.
    ASPEN_CHECK(store.flush());

    store::Batch batch;
    batch.put(layout::head_key(), encode(layout::Head{.generation = generation_, .restored = meta_}));
    batch.put(layout::progress_key(generation_), encode(progress));
    Audit audit(meta_.index, digest_);
    audit.store(batch);
    batch.erase(unfinished_restore_key(generation_));
    batch.erase_range(layout::generation_prefix(machine_.generation_),
                      layout::generation_prefix(machine_.generation_ + 1));
    finished_ = true;  // whatever comes: the disk may have it
    if (Result<> replaced = store.write(std::move(batch), store::Sync::yes); !replaced) {
      return fail(Code::IO, "the state was being replaced by a snapshot: {}", replaced.error().message);
    }
    machine_.generation_ = generation_;
    machine_.restored_ = meta_;
    machine_.audit_ = std::move(audit);
    machine_.last_time_ = progress.time;
    machine_.compacted_ = progress.compacted;
    machine_.written_compacted_.store(progress.compacted, std::memory_order_release);
    machine_.leases_ = leases;
    machine_.cluster_version_ = progress.cluster_version;
    if (!ASPEN_MUTANT("kv-quotas-not-restored")) machine_.quotas_ = std::move(quotas);
    machine_.indexes_ = std::move(indexes);
    machine_.sessions_ = std::move(sessions);
    machine_.applied_.store(meta_.index, std::memory_order_release);
    return {};
  }

 private:
  Result<> note(BytesView key, BytesView value) {
    ASPEN_TRY(const layout::RowName name, layout::parse_row_name(key));
    if (name.kind == layout::RowKind::progress) {
      ASPEN_TRY(const layout::Progress progress, layout::decode_progress(value));
      if (progress.cluster_version >= kClusterVersionValueFiles) store_->separate_values(superseded_row);
    }
    if (name.kind != layout::RowKind::record || !digest_) return {};
    ASPEN_TRY(const layout::RecordHead head, layout::decode_record_head(value));
    *digest_ += record_digest(name.keyspace, name.record, head.mod_revision);
    return {};
  }

  StateMachine& machine_;
  const std::shared_ptr<store::Store> store_;
  const raft::SnapshotMeta meta_;
  const uint32_t generation_;
  const Bytes prefix_;
  const Of of_;
  std::optional<uint64_t> digest_;  // unknown if it goes on after a restart
  SnapshotParser parser_;
  bool finished_ = false;
  bool kept_ = false;
};

Result<std::unique_ptr<StateMachine>> StateMachine::open(std::unique_ptr<store::Store> store,
                                                         const Extension* extension) {
  std::unique_ptr<StateMachine> machine(new StateMachine(std::move(store)));
  machine->extension_ = extension;
  ASPEN_TRY(std::optional<Bytes> head, machine->store_->get(layout::head_key()));
  if (!head) ASPEN_CHECK(machine->create());
  ASPEN_CHECK(machine->load());
  return machine;
}

std::shared_ptr<store::Store> StateMachine::share_store() const {
  const std::lock_guard lock(replacing_);
  return store_;
}

std::shared_ptr<const store::Reader> StateMachine::rows() const {
  return {store_->snapshot().release(),
          [store = store_](const store::Reader* rows) { std::default_delete<const store::Reader>()(rows); }};
}

Result<bool> StateMachine::replace_store(const std::function<Result<std::unique_ptr<store::Store>>()>& open) {
  const std::lock_guard lock(replacing_);
  if (store_.use_count() > 1) return false;
  prefetched_.reset();
  store_ = store::open_failed({Code::IO, "the state could not be replaced by its copy"});
  ASPEN_TRY(store_, open());
  ASPEN_CHECK(load());
  return true;
}

Result<> StateMachine::create() {
  std::unique_ptr<store::Iterator> any = store_->iterate();
  any->seek("");
  if (any->valid()) return fail(Code::CORRUPT, "the store holds data, but no key-value state");
  ASPEN_CHECK(any->status());
  layout::Head head;
  store::Batch batch;
  batch.put(layout::head_key(), encode(head));
  batch.put(layout::progress_key(head.generation), encode(layout::Progress{}));
  return store_->write(std::move(batch), store::Sync::no);
}

Result<> StateMachine::load() {
  ASPEN_TRY(std::optional<Bytes> head_row, store_->get(layout::head_key()));
  if (!head_row) return fail(Code::CORRUPT, "the store holds no key-value state");
  ASPEN_TRY(layout::Head head, layout::decode_head(*head_row));
  generation_ = last_generation_ = head.generation;
  restored_ = head.restored;
  if (head.version != layout::kFormatVersion) {
    // Nothing may be written that the version in the head does not know.
    store::Batch batch;
    batch.put(layout::head_key(), encode(head));
    ASPEN_CHECK(store_->write(std::move(batch), store::Sync::yes));
  }
  ASPEN_TRY(std::optional<Bytes> progress_row, store_->get(layout::progress_key(generation_)));
  if (!progress_row) return fail(Code::CORRUPT, "the key-value state does not say what it has applied");
  ASPEN_TRY(layout::Progress progress, layout::decode_progress(*progress_row));
  ASPEN_TRY(audit_, Audit::load(*store_, progress.applied));
  applied_ = progress.applied;
  cluster_version_ = progress.cluster_version;
  last_time_ = progress.time;
  compacted_ = written_compacted_ = *obsolete_below_ = progress.compacted;
  store_->drop([below = obsolete_below_](BytesView key, BytesView value) {
    return is_obsolete(key, value, below->load(std::memory_order_acquire));
  });
  ASPEN_TRY(leases_, count_all_leases(*store_, generation_));
  ASPEN_TRY(quotas_, Quotas::load(*store_, generation_));
  ASPEN_TRY(indexes_, Indexes::load(*store_, generation_));
  ASPEN_TRY(sessions_, SessionTable::load(*store_, generation_));
  ASPEN_TRY(unfinished_, find_unfinished_restore(*store_, generation_));
  if (unfinished_) last_generation_ = unfinished_->generation;
  return erase_other_generations();
}

// But for one that a restore may go on with.
Result<> StateMachine::erase_other_generations() {
  store::Batch batch;
  std::unique_ptr<store::Iterator> it = store_->iterate();
  it->skip_values();
  auto erase = [&](uint32_t from, const Bytes& end) {
    const Bytes start = layout::generation_prefix(from);
    it->seek(start);
    if (it->valid() && (end.empty() || it->key() < end)) batch.erase_range(start, end);
  };
  erase(generation_ + 1, unfinished_ ? layout::generation_prefix(unfinished_->generation) : Bytes());
  ASPEN_CHECK(it->status());
  // Older ones only take space, so damage in the first block of a table need not fail the start.
  erase(1, layout::generation_prefix(generation_));
  return batch.empty() ? Result<>() : store_->write(std::move(batch), store::Sync::no);
}

Result<> StateMachine::forget_unfinished() {
  unfinished_.reset();
  return erase_other_generations();
}

Result<std::vector<Bytes>> StateMachine::apply(std::span<const raft::EntryPtr> entries) {
  if (entries.empty()) return std::vector<Bytes>();
  auto ahead = std::exchange(stored_ahead_, std::nullopt);
  ASPEN_TRY(Stored stored, ahead ? *std::move(ahead) : store_entries(entries));
  const raft::Index before = entries.front()->index - 1;
  const raft::Index index = entries.back()->index;
  ASPEN_ASSERT(index == applied());
  if (on_signals_ && !stored.signals.empty()) on_signals_(stored.signals);
  for (Keyspace keyspace : kKeyspaces) {
    if (on_changes_[keyspace]) on_changes_[keyspace]({before, index, std::move(stored.changes[keyspace])});
    if (on_leases_[keyspace] && !stored.leases[keyspace].empty())
      on_leases_[keyspace](stored.leases[keyspace]);
  }
  return std::move(stored.replies);
}

void StateMachine::apply_ahead(std::span<const raft::EntryPtr> entries) {
  Result<Stored>& stored = stored_ahead_.emplace(store_entries(entries));
  if (stored && ASPEN_MUTANT("kv-applied-ahead-unwatched")) stored->changes = {};
}

Result<StateMachine::Stored> StateMachine::store_entries(std::span<const raft::EntryPtr> entries) {
  std::vector<Bytes> replies;
  replies.reserve(entries.size());
  raft::Index index = applied();
  std::shared_ptr<Prefetched> ahead = std::exchange(prefetched_, nullptr);
  if (ahead && (ahead->first != entries.front()->index || ahead->commands.size() != entries.size()))
    ahead.reset();
  Span span(ahead && ahead->rows ? *ahead->rows : *store_, generation_);
  for (size_t i = 0; i < entries.size(); ++i) {
    const raft::Entry& entry = *entries[i];
    ASPEN_ASSERT(entry.index == index + 1);
    index = entry.index;
    ASPEN_TRY(replies.emplace_back(),
              apply_entry(entry, ahead ? std::move(ahead->commands[i]) : decode(entry), span));
    audit_.apply(index, std::exchange(span.digest, 0));
  }
  last_time_ = entries.back()->time;
  if (span.lease_time != 0) ASPEN_CHECK(raise_lease_time(span.rows, generation_, span.lease_time));
  store::Batch batch = std::move(span.others);
  sessions_.write_used(batch);
  quotas_.write_changed(generation_, batch);
  span.rows.move_into(batch);
  if (ASPEN_MUTANT("kv-applied-index-not-in-batch")) {
    ASPEN_CHECK(store_->write(std::exchange(batch, {}), store::Sync::no));
  }
  batch.put(layout::progress_key(generation_),
            encode(layout::Progress{index, last_time_, compacted_, cluster_version_}));
  audit_.store(batch);
  if (cluster_version_ >= kClusterVersionValueFiles) store_->separate_values(superseded_row);
  // Durable before anybody asked for it: nothing is lost by that.
  bool durable = ASPEN_BUGGIFY("kv-apply-synced");
  ASPEN_CHECK(store_->write(std::move(batch), durable ? store::Sync::yes : store::Sync::no));
  // A store flushes by itself when its memory is full, which is at any time.
  if (ASPEN_BUGGIFY("kv-apply-flushed")) ASPEN_CHECK(store_->flush());
  written_compacted_.store(compacted_, std::memory_order_release);
  applied_.store(index, std::memory_order_release);
  if (unfinished_ && unfinished_->meta.index <= index) ASPEN_CHECK(forget_unfinished());
  return Stored{std::move(replies), std::move(span.changes), std::move(span.leases), std::move(span.signals)};
}

Result<Command> StateMachine::decode(const raft::Entry& entry) {
  return entry.kind == raft::EntryKind::command ? decode_command(entry.data) : Command();
}

Result<Bytes> StateMachine::apply_entry(const raft::Entry& entry, const Result<Command>& command,
                                        Span& span) {
  if (entry.kind != raft::EntryKind::command) return Bytes();
  if (!command) {
    if (ASPEN_MUTANT("kv-unknown-command-skipped")) return Bytes();
    return fail(Code::UNSUPPORTED, "this build cannot apply log entry {} ({}); upgrade this member",
                entry.index, command.error().message);
  }
  if (version_needed(*command) > cluster_version_) {
    return fail(Code::CORRUPT,
                "log entry {} needs cluster version {}, but this member's state has version {}; "
                "empty its directory and let it join again",
                entry.index, version_needed(*command), cluster_version());
  }
  if (Result<> valid = validate(*command); !valid) return encode_error_reply(valid.error());
  switch (command->kind) {
    case Command::Kind::open_session:
      sessions_.open(entry.index, command->owner, entry.time, span.others, command->share);
      return encode_session_reply(entry.index);
    case Command::Kind::close_session:
      sessions_.close(command->session, span.others);
      return encode_session_reply(command->session);
    default:
      break;
  }
  if (command->session == 0) return apply_command(*command, entry, span);
  return apply_in_session(*command, entry, span);
}

Result<Bytes> StateMachine::apply_in_session(const Command& command, const raft::Entry& entry, Span& span) {
  auto given = sessions_.admit(command.session, command.sequence, command.acknowledged_below, entry.time);
  if (!given) return encode_error_reply(given.error());
  if (*given && ASPEN_MUTANT("kv-retry-without-session")) return apply_command(command, entry, span);
  if (*given) return Bytes(**given);
  ASPEN_TRY(Bytes reply, apply_command(command, entry, span));
  sessions_.remember(command.session, command.sequence, reply, span.others);
  return reply;
}

// All of the command or nothing.
Result<Bytes> StateMachine::apply_command(const Command& command, const raft::Entry& entry, Span& span) {
  span.rows.mark();
  const Keyspace keyspace = command.keyspace;
  Revision revision(span.rows, quotas_, indexes_, {generation_, keyspace}, entry.index, cluster_version_);
  if (command.forgets) revision.forget();
  span.revision = &revision;
  span.now = entry.time;
  const bool unlimited = command.objects_bytes_max == 0 && cluster_version_ >= kClusterVersionTeams;
  span.objects_bytes_max = unlimited ? INT64_MAX : command.objects_bytes_max;
  span.system.reset();
  auto run = [&]() -> Result<Bytes> {
    span.has_finished = false;
    ASPEN_TRY(Bytes reply, carry_out(command, entry.time, revision, span));
    const Revision* system = span.system ? &*span.system : keyspace == Keyspace::system ? &revision : nullptr;
    if (system != nullptr && extension_ != nullptr && quotas_.cover_all())
      ASPEN_CHECK(revision.charge(*system, *extension_));
    ASPEN_CHECK(finish(revision, span));
    // Steps use no leases' keys, and are charged above, so this refuses nothing.
    if (span.system) ASPEN_CHECK(finish(*span.system, span));
    return reply;
  };
  Result<Bytes> reply = run();
  if (!reply) {
    const bool refused = revision.refused() || (span.system && span.system->refused());
    const bool meets_damage = !refused && reply.error().code == Code::CORRUPT && !span.has_finished;
    if (!refused && !(meets_damage && refuses_at_damage && refuses_at_damage())) return reply;
    if (meets_damage) {
      audit_.refuse(entry.index);
      report_loss("the write of revision {} is refused: {}", entry.index, reply.error().message);
    }
    span.rows.roll_back();
    return encode_error_reply(reply.error());
  }
  if (revision.forgot() && !ASPEN_MUTANT("kv-forgets-and-reads-on")) compacted_ = entry.index;
  if (command.kind == Command::Kind::lease_grant) {
    leases_[keyspace].add(command.share);
    span.leases[keyspace].push_back({entry.index, command.ttl});
  }
  if (command.expires) {
    span.leases[keyspace].push_back({entry.index, command.ttl, command.lease_ends});
    span.lease_time = std::max(span.lease_time, command.checkpoint.time);
  }
  for (const auto& [ended, share] : revision.ended_leases()) {
    if (!share) continue;
    leases_[keyspace].remove(*share);
    span.leases[keyspace].push_back({ended, 0});
  }
  return reply;
}

Result<> StateMachine::finish(Revision& revision, Span& span) {
  const Keyspace keyspace = revision.generation().keyspace;
  if (keyspace == Keyspace::system && extension_ != nullptr) {
    StepContext context{revision, span.now, span.signals};
    for (const auto& [lease, share] : revision.ended_leases())
      ASPEN_CHECK(extension_->lease_ended(context, lease));
  }
  ASPEN_TRY(ChangeSet changes, revision.finish(on_changes_[keyspace] != nullptr));
  span.has_finished = true;
  span.digest += revision.digest();
  superseded_bytes_ += revision.superseded_bytes();
  if (!changes.events.empty()) span.changes[keyspace].push_back(std::move(changes));
  return {};
}

Result<Bytes> StateMachine::run_step(const Op& step, Span& span) {
  if (extension_ == nullptr) return fail(Code::UNSUPPORTED, "this state machine cannot apply steps");
  if (span.revision->generation().keyspace == Keyspace::user && !span.system) {
    span.system.emplace(span.rows, quotas_, indexes_, layout::Generation(generation_, Keyspace::system),
                        span.revision->index(), cluster_version_);
  }
  StepContext context{
      span.system ? *span.system : *span.revision, span.now, span.signals, {}, span.objects_bytes_max};
  context.cluster_version = cluster_version_;
  return extension_->run(context, step);
}

Result<WallNs> StateMachine::next_due() const {
  return extension_->next_due(*store_, {generation_, Keyspace::system});
}

Result<Bytes> StateMachine::carry_out(const Command& command, WallNs now, Revision& revision, Span& span) {
  DoneReply done{.revision = revision.index()};
  switch (command.kind) {
    case Command::Kind::open_session:
    case Command::Kind::close_session:
      break;
    case Command::Kind::write: {
      if (command.expires) revision.grant_put_lease(put_lease_of(command, now));
      auto step = [this, &span](const Op& op) { return run_step(op, span); };
      ASPEN_TRY(WriteReply reply,
                Evaluator(revision, compacted_, cluster_version_, step).run(command.transaction));
      return encode(reply);
    }
    case Command::Kind::raise_version:
      done.result = cluster_version_ = std::max(cluster_version(), command.cluster_version);
      return encode(done);
    case Command::Kind::compact: {
      ASPEN_TRY(done.result, compact(command.revision, revision));
      return encode(done);
    }
    case Command::Kind::lease_grant: {
      ASPEN_TRY(done.result, grant_lease(command, now, revision));
      return encode(done);
    }
    case Command::Kind::lease_revoke: {
      ASPEN_TRY(done.result, revoke_lease(revision, command.leases.at(0), command.prefix));
      return encode(done);
    }
    case Command::Kind::leases_expire: {
      ASPEN_TRY(done.result, expire_leases(revision, command.leases));
      return encode(done);
    }
    case Command::Kind::leases_checkpoint:
      ASPEN_CHECK(store_checkpoint(revision, command.checkpoint));
      return encode(done);
    case Command::Kind::quota_set: {
      ASPEN_TRY(done.result, set_quota(revision, quotas_, command, extension_));
      return encode(done);
    }
    case Command::Kind::quota_step: {
      ASPEN_TRY(done.result, step_quotas(revision, quotas_, command.rows_max, extension_));
      return encode(done);
    }
    case Command::Kind::index_create: {
      const IndexDeclaration declaration{command.name, command.prefix, command.extractor};
      ASPEN_TRY(done.result, create_index(revision, indexes_, declaration, cluster_version_));
      return encode(done);
    }
    case Command::Kind::index_drop: {
      ASPEN_TRY(done.result, drop_index(revision, indexes_, command.name));
      return encode(done);
    }
    case Command::Kind::index_step: {
      ASPEN_TRY(done.result, step_indexes(revision, indexes_, command.rows_max, cluster_version_));
      return encode(done);
    }
  }
  return fail(Code::INTERNAL, "command {} is not carried out here", static_cast<uint8_t>(command.kind));
}

Result<uint64_t> StateMachine::compact(uint64_t to, Revision& revision) {
  if (to > revision.index()) {
    return revision.refuse(Code::INVALID_ARGUMENT, "revision {} has not happened yet; the store is at {}", to,
                           revision.index());
  }
  return compacted_ = std::max(compacted_, to);
}

Result<uint64_t> StateMachine::grant_lease(const Command& command, WallNs now, Revision& revision) {
  const ShareUse use = leases_[command.keyspace].use(command.share, limits::kLeasesMax);
  if (use.used >= limits::kLeasesMax) {
    return revision.refuse(Code::LIMIT_EXCEEDED, "there are {} leases; at most {}", use.used,
                           limits::kLeasesMax);
  }
  if (Result<> room = check_share(command.share, use, "leases"); !room) {
    return revision.refuse(Code::LIMIT_EXCEEDED, "{}", room.error().message);
  }
  revision.grant_lease({.ttl = command.ttl,
                        .granted = now,
                        .prefix = command.prefix,
                        .share = command.share,
                        .prefixes = command.prefixes,
                        .for_put = command.for_put});
  return revision.index();
}

Result<raft::Index> StateMachine::flush() {
  const std::shared_ptr<store::Store> store = share_store();
  // Before the flush, which may cover more.
  const raft::Index index = applied();
  const uint64_t compacted = written_compacted_.load(std::memory_order_acquire);
  if (ASPEN_MUTANT("kv-drop-before-flush")) raise(*obsolete_below_, compacted);
  ASPEN_CHECK(store->flush());
  raise(*obsolete_below_, compacted);
  return index;
}

Result<> StateMachine::check_revision(uint64_t revision) const {
  if (revision != 0 && revision < compacted_ && !ASPEN_MUTANT("kv-compacted-revision-read")) {
    return std::unexpected(compacted_error(revision, compacted_));
  }
  if (revision <= applied()) return {};
  return fail(Code::INVALID_ARGUMENT, "revision {} has not happened yet; the store is at {}", revision,
              applied());
}

Result<GetReply> StateMachine::get(const GetRequest& request, Keyspace keyspace,
                                   const store::Reader* rows) const {
  if (rows == nullptr) rows = store_.get();
  ASPEN_CHECK(validate_key(request.key));
  ASPEN_CHECK(check_revision(request.revision));
  GetReply reply;
  reply.revision = applied();
  if (request.revision != 0) {
    ASPEN_TRY(reply.record, record_at(*rows, {generation_, keyspace}, request.key, request.revision));
    return reply;
  }
  ASPEN_TRY(store::RowPtr row,
            naming(request.key, rows->find(layout::record_key({generation_, keyspace}, request.key))));
  if (!row) return reply;
  ASPEN_TRY(RecordView record, layout::decode_record(row->value()));
  reply.record = record.copy();
  return reply;
}

Result<RangePage> StateMachine::begin_range(const RangeRequest& request, Keyspace keyspace,
                                            const store::Reader* rows) const {
  if (rows == nullptr) rows = store_.get();
  ASPEN_CHECK(check_revision(request.revision));
  RangeRequest part = request;
  if (ASPEN_BUGGIFY("kv-range-one-entry")) part.limit = 1;  // the caller asks for the rest
  const size_t keys_max = ASPEN_BUGGIFY("kv-range-one-key") ? 1 : limits::kRangeRowsMax;
  return RangePage(*rows, {generation_, keyspace}, std::move(part), {keys_max, limits::kRangeRowsMax},
                   applied());
}

Result<RangeReply> StateMachine::range(const RangeRequest& request, Keyspace keyspace) const {
  ASPEN_TRY(RangePage page, begin_range(request, keyspace));
  return page.finish();
}

Result<IndexScanReply> StateMachine::scan(const IndexScanRequest& request, size_t marks_max,
                                          const store::Reader* rows) const {
  if (rows == nullptr) rows = store_.get();
  const Index* index = indexes_.find(request.index);
  if (index == nullptr) return fail(Code::NOT_FOUND, "there is no index \"{}\"", request.index);
  if (index->state != Index::State::ready) {
    return fail(Code::UNAVAILABLE, "the index \"{}\" is not built yet: {} records so far", request.index,
                index->records);
  }
  IndexScanRequest part = as_stored(request, *index);
  if (ASPEN_BUGGIFY("kv-index-scan-one-entry")) part.limit = 1;  // the caller asks for the rest
  ASPEN_TRY(IndexScanReply reply,
            scan_with_omitted(*rows, generation_, indexes_, *index, part, marks_max, cluster_version_));
  reply.revision = applied();
  return reply;
}

Result<Changes> StateMachine::changes(uint64_t from, size_t bytes_max, bool with_previous, Keyspace keyspace,
                                      const store::KeyRange& wanted) const {
  if (from < compacted_) return std::unexpected(compacted_error(from, compacted_));
  const uint64_t before = from == 0 ? 0 : from - 1;
  Changes found{before, std::max<uint64_t>(before, applied())};
  const Bytes prefix = layout::rows_prefix({generation_, keyspace}, layout::RowKind::changes);
  std::unique_ptr<store::Iterator> it = store_->iterate_prefix(prefix);
  size_t bytes = 0, keys = 0, records = 0;
  for (it->seek(layout::changes_key({generation_, keyspace}, from));
       it->valid() && it->key().starts_with(prefix); it->next()) {
    const bool many = (keys >= limits::kChangesKeysMax || records >= limits::kChangesRecordsMax) &&
                      !ASPEN_MUTANT("kv-changes-count-only-bytes");
    if ((bytes >= bytes_max || many) && !found.sets.empty()) {
      found.upto = found.sets.back().revision;
      break;
    }
    ASPEN_TRY(layout::RowName name, layout::parse_row_name(it->key().substr(layout::kGenerationBytes)));
    ASPEN_TRY(layout::ChangeRow row, layout::decode_changes(it->value()));
    ChangeSet& set = found.sets.emplace_back(name.number);
    for (const layout::ChangeRow::Item& item : row.items) {
      Event& event = set.events.emplace_back(item.kind, Bytes(item.key));
      bytes += item.key.size();
      ++keys;
      if (!wanted.contains(item.key)) continue;
      ++records;
      if (item.kind == Event::Kind::put) {
        ASPEN_TRY(event.record, record_put_at(*store_, {generation_, keyspace}, item.key, set.revision));
        bytes += event.record->value.size();
      }
      if (with_previous && item.previous != 0 && set.revision > compacted_) {
        ASPEN_TRY(event.previous, record_put_at(*store_, {generation_, keyspace}, item.key, item.previous));
        bytes += event.previous->value.size();
      }
    }
  }
  ASPEN_CHECK(it->status());
  return found;
}

Result<std::unique_ptr<raft::SnapshotSource>> StateMachine::snapshot() {
  size_t chunk_bytes = ASPEN_BUGGIFY("kv-snapshot-chunks-small") ? 500 : limits::kSnapshotChunkBytes;
  return std::make_unique<SnapshotSource>(rows(), generation_, chunk_bytes);
}

Result<std::unique_ptr<raft::SnapshotSink>> StateMachine::restore(const raft::SnapshotMeta& meta) {
  if (unfinished_ && unfinished_->meta == meta) {
    UnfinishedRestore begun = *std::exchange(unfinished_, std::nullopt);
    return std::make_unique<Sink>(*this, meta, begun.generation, Sink::Of::group, std::move(begun.place));
  }
  if (unfinished_) ASPEN_CHECK(forget_unfinished());
  if (last_generation_ >= UINT32_MAX - 1) return fail(Code::INTERNAL, "no generation is left for a restore");
  return std::make_unique<Sink>(*this, meta, ++last_generation_, Sink::Of::group);
}

Result<std::unique_ptr<raft::SnapshotSink>> StateMachine::begin_with(const raft::SnapshotMeta& meta) {
  if (last_generation_ >= UINT32_MAX - 1) return fail(Code::INTERNAL, "no generation is left for a restore");
  return std::make_unique<Sink>(*this, meta, ++last_generation_, Sink::Of::other_store);
}

Result<> StateMachine::amend(const std::vector<Command>& commands) {
  ASPEN_ASSERT(restored_ && restored_->index == applied());
  if (commands.empty()) return {};
  for (const Command& command : commands) {
    const raft::EntryPtr entry =
        std::make_shared<const raft::Entry>(raft::Entry{.index = ++restored_->index,
                                                        .term = restored_->term,
                                                        .kind = raft::EntryKind::command,
                                                        .time = restored_->time,
                                                        .data = encode(command)});
    ASPEN_TRY(const std::vector<Bytes> replies, apply({&entry, 1}));
    if (command.kind == Command::Kind::write) ASPEN_CHECK(decode_write_reply(BytesView(replies.front())));
  }
  store::Batch batch;
  batch.put(layout::head_key(), encode(layout::Head{.generation = generation_, .restored = restored_}));
  return store_->write(std::move(batch), store::Sync::yes);
}

Result<Bytes> StateMachine::fingerprint() {
  // Always in chunks of the same size: the hash covers where they end.
  SnapshotSource source(rows(), generation_, limits::kSnapshotChunkBytes);
  Bytes last;
  for (;;) {
    ASPEN_TRY(Bytes chunk, source.next());
    if (chunk.empty()) return last.substr(0, sizeof(Hash));
    last = std::move(chunk);
  }
}

}  // namespace aspen::kv
