#include "layers/mirror/log.hpp"

namespace mirror {
namespace {

constexpr size_t kAppendRecordsMax = 16'384;
constexpr size_t kAppendsAtOnce = 4, kCursorSavesAtOnce = 256;

}  // namespace

std::optional<aspen::LogInfo> find_log(const Catalog& catalog, const string& name) {
  const aspen::Result<aspen::LogInfo> info = catalog.node.event_log_get(name).result();
  if (!info && info.error().code == Code::kNotFound) return std::nullopt;
  if (info->leader.empty())
    throw Error(Code::kUnavailable, "the local log " + ticked(name) + " has no leader");
  return *info;
}

void delete_log(const Catalog& catalog, const string& name) {
  if_found(catalog.node.event_log_delete(name));
}

aspen::LogInfo start_log(const Catalog& catalog, const string& name, uint64_t offset,
                         aspen::EventLogConfigureOptions options) {
  options.first_offset = offset;
  const aspen::Result<aspen::LogInfo> log = catalog.node.event_log_configure(name, options).result();
  if (log || offset == 0 || log.error().code != Code::kUnsupported) return *log;
  return start_log(catalog, name, 0, options);
}

Cursors cursors_of(const Catalog& catalog, const string& name) {
  Cursors cursors;
  for (const aspen::LogCursor& each : catalog.wait(catalog.node.event_log_cursors(name)))
    cursors[each.name] = each.offset;
  return cursors;
}

void save_cursors(const Catalog& catalog, const aspen::LogInfo& log, const Cursors& cursors) {
  std::deque<aspen::Op<>> saves;
  for (const auto& [name, offset] : cursors) {
    saves.push_back(catalog.node.event_log_cursor_save(log.name, name, offset, {.log_id = log.id}));
    for (; saves.size() >= kCursorSavesAtOnce; saves.pop_front()) catalog.wait(saves.front());
  }
  for (const aspen::Op<>& each : saves) catalog.wait(each);
}

void LogAppender::add(string_view record) {
  if (records_.size() == kAppendRecordsMax || bytes_ + record.size() > kAppendBytesMax) send(kAppendsAtOnce);
  records_.emplace_back(record);
  bytes_ += record.size();
}

void LogAppender::send(size_t unanswered_max) {
  if (!records_.empty()) {
    appends_.push_back(catalog_.node.event_log_append(
        name_, records_, {.conditional = true, .expected_offset = end_, .log_id = id_}));
  }
  end_ += records_.size();
  records_.clear();
  bytes_ = 0;
  for (; appends_.size() > unanswered_max; appends_.pop_front()) catalog_.wait(appends_.front());
}

}  // namespace mirror
