#include "layers/mirror/ending.hpp"

#include "layers/mirror/definitions.hpp"
#include "layers/mirror/log_swap.hpp"
#include "layers/mirror/report.hpp"

namespace mirror {
namespace {

// Longer than a runner takes to notice that its source is silent.
constexpr Duration kCatchUpTime = 20s;

Error not_ready(const string& name, const string& why) {
  return Error(Code::kUnavailable, "the mirror " + ticked(name) + " " + why + "; run `aspen mirror wait " +
                                       name + "` first, or pass --force to promote it as it is");
}

// False if the mirror cannot hear from its origin.
bool catch_up(const Catalog& catalog, const Definition& definition) {
  const int64_t began_ms = layers::unix_ms();
  for (const auto end = Clock::now() + kCatchUpTime; Clock::now() < end; rest(100ms, catalog.stop)) {
    const Report report(definition, catalog.status(definition.name), layers::unix_ms());
    if (report.status.synced_ms >= began_ms) return true;
    if (!report.status.cause.empty()) return false;
  }
  throw not_ready(definition.name, "is still catching up");
}

// Why the copy is not a state that its origin was in. Empty if it is one.
string flaw_of(const Catalog& catalog, const Definition& definition) {
  if (!definition.subject("").relayable()) return "";
  if (stage_of(catalog.state(definition.name, "position")) == Stage::kSwapping)
    return "is replacing the local log, which needs a runner but no source";
  const Json position = catalog.position_of_copy(definition.name);
  if (position.empty()) return "has no copy of its source yet";
  return position.value("seal", Json()).is_null() ? "has only a part of its source's changes" : "";
}

void mark_promoting(const Catalog& catalog, Definition& definition, bool promoting) {
  definition.promoting = promoting;
  const aspen::Outcome outcome =
      catalog.wait(catalog.node.kv_cas(catalog.definition_key(definition.name),
                                       aspen::If::revision(definition.revision), Json(definition).dump()));
  if (!outcome.succeeded)
    throw Error(Code::kFenced, "the mirror " + ticked(definition.name) + " was changed meanwhile; try again");
  definition.revision = outcome.revision;
}

// Gives the log its origin's cursors and retention. Returns fields of the reply.
Json take_over_log(const Catalog& catalog, const Definition& definition, Strings& warnings) {
  const Json position = catalog.position_of_copy(definition.name);
  const std::optional<aspen::LogInfo> log = find_log(catalog, definition.into);
  if (!log || log->id != position.value("log", uint64_t{0})) {
    warnings.emplace_back("the local log is not the mirror's copy, and gets no cursors");
    return Json::object();
  }
  const uint64_t shift = number(position, "shift");
  if (shift != 0) warnings.push_back("offsets are " + std::to_string(shift) + " lower than at the origin");
  const Json row = catalog.state(definition.name, "cursors");
  if (row.empty() || open_seal(row.at("seal")).at("log") != position.at("chain").at(0)) {
    warnings.emplace_back("no cursors have arrived from the origin; runners of earlier releases send none");
    return {{"end", log->end}};
  }
  const Json origin = layers::parse_json(text(row, "body")),
             inherited = catalog.state(definition.name, "inherited");
  const Cursors local = cursors_of(catalog, definition.into);
  Cursors taken;
  for (const auto& [name, offset] : layers::field<Cursors>(origin, "cursors")) {
    const uint64_t wanted = std::clamp(offset, shift, shift + log->end) - shift;
    const auto own = local.find(name);
    if (own == local.end() || own->second == wanted || inherited.value(name, Json()) == own->second) {
      taken[name] = wanted;
    } else {
      warnings.push_back("the cursor " + ticked(name) + " was saved here, and stays at " +
                         std::to_string(own->second) + "; the origin's is at " + std::to_string(wanted));
    }
  }
  save_cursors(catalog, *log, taken);
  for (const string& name : layers::field(origin, "deleted", Strings())) {
    if (local.contains(name) && inherited.value(name, Json()) == local.at(name))
      if_found(catalog.node.event_log_cursor_delete(log->name, name, {.log_id = log->id}));
  }
  catalog.wait(catalog.node.kv_put(catalog.promoted_key(log->name),
                                   layers::json_text({{"log", log->id}, {"cursors", taken}})));
  if (log->age_max == 0s && log->records_max == 0 && log->bytes_max == 0) {
    catalog.wait(catalog.node.event_log_configure(
        log->name, {.age_max = Duration(layers::field<int64_t>(origin, "age_max_ns")),
                    .records_max = number(origin, "records_max"),
                    .bytes_max = number(origin, "bytes_max")}));
  }
  return {{"end", log->end}, {"cursors", taken.size()}};
}

void drop_staging_log(const Catalog& catalog, const Definition& definition, Strings& warnings) {
  if (definition.kind != "log" || !catalog.get(catalog.state_key(definition.name, "replace"))) return;
  if (stage_of(catalog.state(definition.name, "position")) != Stage::kSwapping)
    return delete_log(catalog, staging_log(definition));
  warnings.push_back("the log was being replaced; " + ticked(staging_log(definition)) +
                     " has all its records");
}

// Returns the revision.
uint64_t erase_definition(const Catalog& catalog, const string& name) {
  const bool had_expiry = catalog.status(name).ticket_expires_ms != 0;
  aspen::Batch batch;
  batch.erase(catalog.definition_key(name)).erase(catalog.status_key(name));
  batch.erase(catalog.secret_key(name, "ticket")).erase(catalog.secret_key(name, "peers"));
  const uint64_t revision = catalog.wait(catalog.node.kv_apply(batch)).revision;
  if (had_expiry) announce_expiry(catalog, name, 0);
  return revision;
}

}  // namespace

Json promote_mirror(const Catalog& catalog, const string& name, bool force) {
  Definition definition = catalog.definition(name);
  catalog.require({catalog.permission("kv-write", catalog.definition_key(name))});
  catalog.require(catalog.to_write(definition.subject(definition.into)));
  if (definition.protects) catalog.require({catalog.permission("admin", definition.into)});
  const bool caught_up = !force && catch_up(catalog, definition);
  const auto flaw = [&] { return force ? "" : flaw_of(catalog, definition); };
  if (!definition.promoting) {
    if (const string why = flaw(); !why.empty()) throw not_ready(name, why);
    mark_promoting(catalog, definition, true);
    if (const string why = flaw(); !why.empty()) {
      mark_promoting(catalog, definition, false);
      throw not_ready(name, why);
    }
  }
  const Report report(definition, catalog.status(name), layers::unix_ms());
  Json reply{{"promoted", name}, {"caught_up", caught_up}, {"lag_ms", report.lag_ms}};
  Strings warnings;
  if (definition.protects) protect(catalog, definition, false);
  reply["expiring"] = start_expiries(catalog, definition, warnings);
  if (definition.kind == "log") reply.update(take_over_log(catalog, definition, warnings));
  drop_staging_log(catalog, definition, warnings);
  erase_definition(catalog, name);
  delete_rows(catalog, catalog.state_key(name, ""));
  reply["warnings"] = warnings;
  return reply;
}

// Marks nothing and survives failed writes, because it must work on a full disk.
Json remove_mirror(const Catalog& catalog, const string& name) {
  Definition definition = catalog.definition(name);
  catalog.require({catalog.permission("kv-write", catalog.definition_key(name))});
  if (definition.protects) protect(catalog, definition, false);
  const uint64_t revision = erase_definition(catalog, name);
  if (!definition.promoting) definition.revision = revision;
  Strings warnings;
  uint64_t expiring = 0;
  try {
    expiring = start_expiries(catalog, definition, warnings);
    drop_staging_log(catalog, definition, warnings);
  } catch (const std::exception& error) {
    warnings.push_back((definition.kind == "log" ? "the log " + ticked(staging_log(definition)) + " remains: "
                                                 : "keys or pins have lost their expiry: ") +
                       error.what());
  }
  delete_rows(catalog, catalog.state_key(name, ""));
  return {{"removed", name}, {"expiring", expiring}, {"warnings", warnings}};
}

}  // namespace mirror
