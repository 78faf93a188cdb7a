#include "core/modules/eventlog/state.h"

#include "core/base/assert.h"
#include "core/base/mutant.h"

namespace aspen::eventlog {
namespace {

using Verdict = Outcome::Verdict;

template <typename T>
T changed_limit(T current, T change, T unlimited) {
  if (change == 0) return current;
  return change >= unlimited ? 0 : change;
}

template <typename Rows>
auto find_row(Rows& rows, const std::string& name) {
  const auto at = std::ranges::lower_bound(rows, name, {},
                                           [](const auto& row) -> const std::string& { return row.name; });
  return std::pair(at, at != rows.end() && at->name == name);
}

bool is_well_formed(const Append& append) {
  wire::Reader reader(append.records);
  for (uint32_t i = 0; i < append.count; ++i) reader.bytes(kRecordBytesMax, "record");
  return reader.ok() && reader.at_end() && append.producer.empty() == (append.sequence == 0);
}

// Applies the items of one write.
struct Applier {
  State& state;
  WallNs time;
  std::vector<Page>& sealed_pages;

  uint64_t end() const { return state.tail.end.offset; }
  Outcome outcome(Verdict verdict) const { return {{.offset = end(), .end = end()}, verdict}; }

  Outcome operator()(const Append& append) {
    if (!is_well_formed(append)) return outcome(Verdict::malformed);
    Outcome result = outcome(Verdict::done);
    if (const Appended skipped = state.duplicates_in(append); skipped.duplicates > 0) {
      result = {skipped, Verdict::done};
      if (skipped.duplicates == append.count) return result;
    }
    if (append.expected_offset && *append.expected_offset != end() - result.duplicates) {
      return outcome(Verdict::wrong_offset);
    }
    wire::Reader reader(append.records);
    for (uint32_t i = 0; i < append.count; ++i) {
      const BytesView data = reader.bytes(kRecordBytesMax, "record");
      if (i >= result.duplicates) state.tail.append(state.geometry, time, data, sealed_pages);
    }
    result.records = append.count - result.duplicates;
    result.end = end();
    if (!append.producer.empty() && result.records > 0) remember(append, result.records);
    keep_count();
    return result;
  }

  void remember(const Append& append, uint64_t stored) {
    std::vector<ProducerRow>& rows = state.producers;
    if (!find_row(rows, append.producer).second && rows.size() >= producers_max()) {
      rows.erase(std::ranges::min_element(rows, {}, &ProducerRow::end));
    }
    auto [row, known] = find_row(rows, append.producer);
    if (!known) row = rows.insert(row, ProducerRow{append.producer});
    const uint64_t last = append.sequence + append.count - 1;
    ASPEN_TEST_ASSERT(row->sequence + stored <= last && row->end + stored <= end());
    const bool continues = row->sequence + stored == last && row->end + stored == end();
    row->run = (continues ? row->run : 0) + stored;
    row->sequence = last;
    row->end = end();
  }

  void keep_count() {
    const uint64_t most = state.settings.records_max;
    if (most > 0 && end() - state.first > most) state.first = end() - most;
  }

  Outcome operator()(const SetCursor& cursor) {
    const auto [row, known] = find_row(state.cursors, cursor.name);
    if (!cursor.offset) {
      if (known) state.cursors.erase(row);
    } else if (*cursor.offset > end()) {
      return outcome(Verdict::beyond_end);
    } else if (known) {
      row->offset = *cursor.offset;
    } else if (state.cursors.size() >= kCursorsMax) {
      return outcome(Verdict::too_many_cursors);
    } else {
      state.cursors.insert(row, CursorRow{{cursor.name, *cursor.offset}});
    }
    return outcome(Verdict::done);
  }

  Outcome operator()(const Trim& trim) {
    state.first = std::clamp(trim.before, state.first, end());
    return outcome(Verdict::done);
  }

  Outcome operator()(const BeginAt& begin) {
    if (end() == 0)
      state.first = state.base.offset = state.tail.mark.offset = state.tail.end.offset = begin.offset;
    return outcome(state.first == begin.offset && end() == begin.offset ? Verdict::done
                                                                        : Verdict::wrong_offset);
  }

  Outcome operator()(const Configure& changes) {
    if (changes.durability != Durability::unspecified && changes.durability != state.settings.durability) {
      return outcome(Verdict::other_durability);
    }
    const Settings settings = state.settings.with(changes);
    if (settings != state.settings) state.settings_index = state.applied;
    state.settings = settings;
    keep_count();
    return outcome(Verdict::done);
  }
};

// Null if the write may have been applied under a session that is forgotten.
SessionRow* session_of(State& state, const Write& write) {
  std::vector<SessionRow>& rows = state.sessions;
  const auto place = [&] { return std::ranges::lower_bound(rows, write.session, {}, &SessionRow::id); };
  if (const auto row = place(); row != rows.end() && row->id == write.session) return &*row;
  if ((write.seen_id == state.geometry.id ? write.seen_index : 0) < state.forgotten_index) return nullptr;
  if (rows.size() >= sessions_max()) {
    const auto oldest = std::ranges::min_element(rows, {}, &SessionRow::index);
    ASPEN_TEST_ASSERT(oldest->index >= state.forgotten_index);
    if (!ASPEN_MUTANT("eventlog-forgotten-session-unmarked")) state.forgotten_index = oldest->index;
    rows.erase(oldest);
  }
  return &*rows.insert(place(), SessionRow{write.session});
}

Written apply_write(const Write& write, Applier applier) {
  State& state = applier.state;
  Written written{state.geometry.id, state.applied};
  SessionRow* session = session_of(state, write);
  if (session == nullptr || write.sequence < session->sequence) return written;
  if (write.sequence > session->sequence || ASPEN_MUTANT("eventlog-retry-applied-again")) {
    session->sequence = write.sequence;
    session->index = state.applied;
    session->outcomes.clear();
    for (const Item& item : write.items) session->outcomes.push_back(std::visit(applier, item));
  }
  ASPEN_TEST_ASSERT(state.is_consistent());
  written.outcomes = session->outcomes;
  return written;
}

bool is_between(const Mark& low, const Mark& mark, const Mark& high) {
  return low.offset <= mark.offset && mark.offset <= high.offset && low.position <= mark.position &&
         mark.position <= high.position;
}

}  // namespace

Settings Settings::with(const LogOptions& changes) const {
  Settings result = *this;
  if (changes.replicas > 0) result.replicas = changes.replicas;
  if (changes.sync_interval > 0 && durability == Durability::interval)
    result.sync_interval = changes.sync_interval;
  result.age_max = changed_limit(age_max, changes.age_max, kUnlimitedAge);
  result.records_max = changed_limit(records_max, changes.records_max, kUnlimited);
  result.bytes_max = changed_limit(bytes_max, changes.bytes_max, kUnlimited);
  return result;
}

Settings Settings::of_new_log(const LogOptions& options) {
  Settings settings{{.replicas = kReplicasDefault, .durability = options.durability}};
  if (options.durability == Durability::unspecified) settings.durability = Durability::synced;
  if (options.durability == Durability::interval) settings.sync_interval = kSyncInterval;
  if (options.durability == Durability::memory) settings.bytes_max = kMemoryBytesDefault;
  return settings.with(options);
}

bool Settings::operator==(const Settings& other) const {
  return replicas == other.replicas && durability == other.durability &&
         sync_interval == other.sync_interval && age_max == other.age_max &&
         records_max == other.records_max && bytes_max == other.bytes_max;
}

Bytes State::apply(BytesView command, WallNs time, std::vector<Page>& sealed_pages) {
  const Result<Command> decoded = codec::decode<Command>(command, "log command");
  if (!decoded || sealed) return {};
  if (const auto* write = std::get_if<Write>(&*decoded)) {
    return codec::encode(apply_write(*write, {*this, time, sealed_pages}));
  }
  const auto* release = std::get_if<Release>(&*decoded);
  if (release == nullptr) {
    sealed = true;
  } else if (release->settings_index == settings_index && is_between(base, release->base, tail.end)) {
    base = release->base;
    first = std::max(first, base.offset);
  }
  return {};
}

uint64_t State::sequence_of(const std::string& producer) const {
  const auto [row, known] = find_row(producers, producer);
  return known ? row->sequence : 0;
}

ProducerRow State::producer_row(const std::string& producer) const {
  const auto [row, known] = find_row(producers, producer);
  return known ? *row : ProducerRow();
}

Appended State::duplicates_in(const Append& append) const {
  const auto [row, known] = find_row(producers, append.producer);
  if (!known || append.count == 0 || append.sequence > row->sequence) return {};
  const uint64_t back = row->sequence - append.sequence + 1;
  const uint64_t count = std::min<uint64_t>(back, append.count);
  if (back > row->run) return {.offset = kUnknownOffset, .duplicates = count, .end = row->end};
  return {.offset = row->end - back, .duplicates = count, .end = row->end - back + count};
}

std::optional<uint64_t> State::offset_of(const std::string& cursor) const {
  const auto [row, known] = find_row(cursors, cursor);
  return known ? std::optional(row->offset) : std::nullopt;
}

bool State::is_consistent() const {
  return is_between({}, base, tail.end) && base.offset <= first && first <= tail.end.offset &&
         tail.payload.size() == tail.end.position % geometry.payload_bytes();
}

}  // namespace aspen::eventlog
