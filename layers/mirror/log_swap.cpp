#include "layers/mirror/log_swap.hpp"

namespace mirror {
namespace {

// The offset up to which both logs have the same records. Nothing if they have none in common.
std::optional<uint64_t> common_end(const Term& term, const Json& position, const aspen::LogInfo& local) {
  const uint64_t begin = std::max(local.first, number(position, "base"));
  const uint64_t end = std::min(local.end, number(position, "end"));
  if (begin >= end) return std::nullopt;
  const Catalog& catalog = term.catalog;
  aspen::LogReader reader =
      catalog.wait(catalog.node.event_log_read(local.name, {.offset = begin, .log_id = local.id}));
  uint64_t same = begin;
  read_mirrored(catalog, staging_log(term.definition), position, begin, end,
                [&](uint64_t offset, const string& record) {
                  if (same != offset) return;
                  if (const auto own = reader.read(); own && own->data == record) ++same;
                });
  return same > begin ? std::optional(same) : std::nullopt;
}

bool can_extend(const Term& term, const Json& position, const aspen::LogInfo& local) {
  const uint64_t base = number(position, "base");
  if (local.first == local.end) return local.end == base;
  return local.first <= base && common_end(term, position, local) == local.end;
}

void swap_logs(const Term& term, Json position) {
  const Catalog& catalog = term.catalog;
  const string &name = term.definition.into, staging = staging_log(term.definition);
  if (const auto staged = find_log(catalog, staging); !staged || staged->id != number(position, "log")) {
    throw Halt("the log " + ticked(staging) + " was deleted; remove the mirror, and add it with --replace");
  }
  std::optional<aspen::LogInfo> log = find_log(catalog, name);
  const bool extends = log && can_extend(term, position, *log);
  term.commit(term.batch().put(term.key("replace"), ""));  // a log has no fence, and comparing took time
  uint64_t shift = 0;
  if (!extends) {
    const Json& settings = position.at("swapping");
    delete_log(catalog, name);
    log = start_log(catalog, name, number(position, "base"),
                    {.replicas = settings.value("replicas", 0U),
                     .durability = settings.value("durability", aspen::LogDurability{}),
                     .sync_interval = Duration(settings.value("sync_interval_ns", int64_t{0}))});
    shift = number(position, "base") - log->first;
  } else {
    // The origin's trims take the place of retention, which could drop records that the mirror must read.
    const uint64_t unlimited = aspen_limit_get(ASPEN_LIMIT_EVENT_LOG_UNLIMITED);
    catalog.wait(catalog.node.event_log_configure(
        name, {.age_max = 101 * 365 * 24h, .records_max = unlimited, .bytes_max = unlimited}));
  }
  const uint64_t from = extends ? log->end : log->first;
  LogAppender appender(catalog, name, log->id, from);
  read_mirrored(catalog, staging, position, from + shift, number(position, "end"),
                [&](uint64_t, const string& record) { appender.add(record); });
  appender.finish();
  if (!extends && shift == 0) save_cursors(catalog, *log, catalog.state(term.definition.name, "inherited"));
  position.erase("staging");
  position.erase("swapping");
  position.update({{"log", log->id}, {"shift", shift}});
  term.commit(term.batch().put(term.key("position"), position.dump()));
}

}  // namespace

Stage stage_of(const Json& position) {
  if (position.contains("swapping")) return Stage::kSwapping;
  return position.contains("staging") ? Stage::kStaging : Stage::kInPlace;
}

string staging_log(const Definition& definition) {
  layers::StoredName log = layers::StoredName::of(definition.into);
  log.name += ".mirror-" + std::to_string(definition.added_ms);
  return log.marked();
}

void begin_swap(Pull& pull, aspen::Batch& batch) {
  Cursors kept;
  Json settings = Json::object();
  if (const std::optional<aspen::LogInfo> local = find_log(pull.catalog, pull.definition.into)) {
    settings = {{"replicas", local->replicas},
                {"durability", local->durability},
                {"sync_interval_ns", local->sync_interval.count()}};
    std::optional<uint64_t> same = common_end(pull.term, pull.position, *local);
    if (!same && can_extend(pull.term, pull.position, *local)) same = local->end;
    for (const auto& [name, offset] : cursors_of(pull.catalog, local->name)) {
      if (same) kept[name] = std::min(offset, *same);
    }
  }
  pull.position["swapping"] = settings;
  pull.commit(batch.put(pull.term.key("inherited"), Json(kept).dump()).erase(pull.term.key("former")));
}

void finish_swap(const Term& term) {
  if (term.definition.kind != "log" || !term.catalog.get(term.key("replace"))) return;
  const Json position = term.catalog.state(term.definition.name, "position");
  if (position.empty() || stage_of(position) == Stage::kStaging) return;
  if (stage_of(position) == Stage::kSwapping) swap_logs(term, position);
  delete_log(term.catalog, staging_log(term.definition));
  term.commit(term.batch().erase(term.key("replace")));
}

}  // namespace mirror
