#include "core/modules/restore/source.h"

#include "core/backup/backup_location.h"
#include "core/modules/blob/catalog.h"

namespace aspen::restore {

rt::Task<Result<std::unique_ptr<node::BackupReader>>> open_backup(rt::Cx& cx, rt::Lane& lane,
                                                                  node::Platform& platform,
                                                                  std::string location) {
  const auto open_folder = [&](const std::string& path) { return platform.open_folder(path, false); };
  co_return co_await lane.run(cx, [&] { return node::open_backup(location, open_folder); });
}

rt::Task<Result<>> Source::open(rt::Cx& cx, node::Platform& platform, std::string location, OnRow other_row) {
  ASPEN_CO_TRY(reader_, co_await open_backup(cx, lane, platform, std::move(location)));
  kv::SnapshotScan scan;
  scan.on_system_key = [&](BytesView key, BytesView value, WallNs /*time*/) {
    if (other_row) other_row(key, value);
    return add_row(key, value);
  };
  const auto step = [&]() -> Result<bool> {
    ASPEN_TRY(const Bytes chunk, reader_->next());
    if (chunk.empty()) return false;
    if (const Result<> added = scan.add(chunk); !added)
      return fail(Code::CORRUPT, "{}: {}; use another copy of the backup", reader_->place(),
                  added.error().message);
    return true;
  };
  for (bool more = true; more;) {
    ASPEN_CO_TRY(more, co_await lane.run(cx, step));
  }
  co_return Result<>();
}

rt::Task<Result<>> Source::open(rt::Cx& cx, node::Platform& platform, std::string location,
                                const Catalogs& known) {
  ASPEN_CO_TRY(reader_, co_await open_backup(cx, lane, platform, std::move(location)));
  Catalogs::operator=(known);
  co_return Result<>();
}

rt::Task<Result<>> Source::check_read(rt::Cx& cx) {
  return lane.run(cx, [this] { return reader_->finish_file(); });
}

// An object that was being restored when the backup was made has no data in it.
Result<> Catalogs::add_row(BytesView key, BytesView value) {
  if (key.size() < 2) return {};
  const auto area = static_cast<module::Area>(key.front());
  if (area == module::Area::store) {
    ASPEN_TRY(const auto entry, codec::decode<stores::Entry>(value, "catalog entry of a store"));
    if (entry.network != NodeId()) stores[entry.name] = entry;
  } else if (area == module::Area::event_log) {
    ASPEN_TRY(const auto entry, codec::decode<eventlog::Entry>(value, "catalog entry of a log"));
    if (entry.network != NodeId()) logs[entry.name] = entry;
  } else if (area == module::Area::blob) {
    ASPEN_TRY(blob::Entry entry, blob::decode_entry(value));
    entry.holders.clear();
    blobs[entry.digest] = entry;
  }
  return {};
}

rt::Task<Result<Record>> Source::next(rt::Cx& cx) {
  return lane.run(cx, [this]() -> Result<Record> {
    Result<Record> record = read();
    if (record || record.error().code != Code::PROTOCOL) return record;
    return fail(Code::CORRUPT, "{}: {}; use another copy of the backup", reader_->place(),
                record.error().message);
  });
}

Result<Record> Source::read() {
  Record record;
  ASPEN_TRY(record.bytes, reader_->next());
  if (record.bytes.empty() || reader_->part() == kBlobsPart) return record;
  if (reader_->part() == kStoresPart) {
    ASPEN_TRY(const auto one, codec::decode<stores::BackupRecord>(record.bytes, "record of a store"));
    record.first = std::holds_alternative<stores::Begin>(one);
    record.last = !record.first && std::get<stores::Chunk>(one).bytes.empty();
    if (record.first) group_ = node::kNamedStoreGroupsAfter + std::get<stores::Begin>(one).id;
  } else {
    ASPEN_TRY(const auto one, codec::decode<eventlog::Chunk>(record.bytes, "record of a log"));
    record.first = std::holds_alternative<eventlog::Entry>(one);
    record.last = std::holds_alternative<eventlog::State>(one);
    if (record.first) group_ = eventlog::kFirstLogGroup + std::get<eventlog::Entry>(one).id();
  }
  record.group = group_;
  return record;
}

// A log's records run across its pages, each of which begins with a header.
Result<> Mentions::add(const Record& record) {
  if (source_.blobs.empty()) return {};
  if (node::is_named_store_group(record.group)) {
    scan(record.bytes);
    return {};
  }
  ASPEN_TRY(const auto one, codec::decode<eventlog::Chunk>(record.bytes, "record of a log"));
  if (const auto* entry = std::get_if<eventlog::Entry>(&one)) page_bytes_ = entry->geometry.page_bytes;
  if (const auto* state = std::get_if<eventlog::State>(&one)) scan(state->tail.payload);
  if (const auto* pages = std::get_if<eventlog::Pages>(&one)) {
    for (BytesView rest = pages->bytes; page_bytes_ > 0 && rest.size() >= page_bytes_;
         rest.remove_prefix(page_bytes_))
      scan(rest.substr(eventlog::kPageHeaderBytes, page_bytes_ - eventlog::kPageHeaderBytes));
  }
  return {};
}

// The lengths around a value may look like digits too, so every position counts.
void Mentions::scan(BytesView bytes) {
  for (const char byte : bytes) {
    if ((byte < '0' || byte > '9') && (byte < 'a' || byte > 'f')) {
      digits_.clear();
      continue;
    }
    digits_.push_back(byte);
    if (digits_.size() < blob::kDigestSize) continue;
    if (source_.blobs.contains(digits_)) found_.insert(digits_);
    digits_.erase(0, 1);
  }
}

}  // namespace aspen::restore
