#include "core/lab/model_events.h"

#include "core/base/model_event.h"
#include "core/module/steps/step.h"
#include "core/modules/blob/catalog.h"
#include "core/modules/daemon/rows.h"

namespace aspen::lab {
namespace {

ModelEvents* active_model_events = nullptr;

// Each of these three returns an event with its words, or nothing.
std::string owner_event(const std::optional<kv::Record>& row) {
  if (!row) return "unowned";
  const auto owner = codec::decode<daemon::Owner>(row->value, "owner").value();
  return fmt::format("owned {}.{} {}", owner.session, owner.instance, owner.epoch);
}

std::string record_event(const std::optional<kv::Record>& row) {
  if (!row) return "ended";
  const auto record = codec::decode<daemon::Record>(row->value, "record").value();
  if (record.phase == daemon::Phase::stopping || record.settings.is_volatile) return "ended";
  return fmt::format("record {} {} {} {}", row->create_revision, row->mod_revision, record.migration,
                     record.checkpoint.position);
}

// A large batch has several rows, which `chunks` gathers. The key of the last does not end in zero.
std::string input_event(const kv::Event& change, Bytes& chunks) {
  const BytesView key = change.key;
  if (!change.record) return fmt::format("erased {}", coord::from_sortable(key.substr(key.find('\0') + 1)));
  chunks += change.record->value;
  if (key.back() == 0) return "";
  const auto batch = codec::decode<daemon::Batch>(std::exchange(chunks, {}), "batch").value();
  return fmt::format("logged {} {} {}", batch.epoch, batch.first, batch.first + batch.inputs.size() - 1);
}

void write_daemon_rows(const kv::ChangeSet& set, std::ostream& out) {
  using module::Area;
  Bytes chunks;
  for (const Area area : {Area::daemon_owner, Area::daemon_record, Area::daemon_input}) {
    for (const kv::Event& change : set.events) {
      if (static_cast<Area>(change.key[0]) != area) continue;
      std::string event;
      if (area == Area::daemon_input) {
        event = input_event(change, chunks);
      } else if (!change.key.contains('\0')) {
        event = area == Area::daemon_owner ? owner_event(change.record) : record_event(change.record);
      }
      if (!event.empty())
        out << fmt::format("daemon {} {}\n", change.key.substr(1, change.key.find('\0') - 1), event);
    }
  }
}

void write_blob_rows(const kv::ChangeSet& set, std::ostream& out) {
  for (const auto& [kind, key, record, previous] : set.events) {
    if (static_cast<module::Area>(key[0]) != module::Area::blob) continue;
    const Result<blob::Entry> entry =
        blob::decode_entry(record.value_or(previous.value_or(kv::Record())).value);
    if (!entry) continue;
    out << "blob " << entry->digest;
    if (!record || entry->coding || !entry->object.empty() || !entry->location.empty()) {
      out << " ended\n";
      continue;
    }
    out << fmt::format(" entry {} {}", record->create_revision, set.revision);
    for (const NodeId& holder : entry->holders) out << ' ' << holder.to_string();
    out << '\n';
  }
}

}  // namespace

ModelEvents::ModelEvents(Cluster& cluster, const std::string& path) : cluster_(cluster), file_(path) {
  active_model_events = this;
  model_event_hook = [](std::string_view line) { active_model_events->add(line); };
  cluster.observed = [this](const raft::Core& core) { catch_up(core); };
}

ModelEvents::~ModelEvents() {
  model_event_hook = nullptr;
  cluster_.observed = nullptr;
}

Result<> ModelEvents::finish() {
  if (!committed_.failure().empty())
    return fail(Code::UNSUPPORTED, "the events of this run are incomplete: {}", committed_.failure());
  return file_.flush() ? Result<>() : fail(Code::IO, "cannot write the file of --model-events");
}

// What has caused the event may have been committed in this very turn.
void ModelEvents::add(std::string_view line) {
  for (size_t i = 0; i < cluster_.size(); ++i) {
    if (node::Replica* replica = cluster_.member(i).replica()) catch_up(replica->driver().core());
  }
  file_ << line << '\n';
}

void ModelEvents::catch_up(const raft::Core& core) {
  committed_.observe(core);
  for (; written_ < committed_.sets().size(); ++written_) {
    write_daemon_rows(committed_.sets()[written_], file_);
    write_blob_rows(committed_.sets()[written_], file_);
  }
}

}  // namespace aspen::lab
