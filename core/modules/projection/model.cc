#include "core/modules/projection/model.h"

namespace aspen::projection {
namespace {

// Says when a loop has kept the engine thread long enough.
class Slice {
 public:
  bool ends_with(size_t bytes) {
    bytes_ += bytes;
    return bytes_ >= kChunkBytes && std::exchange(bytes_, 0) > 0;
  }

 private:
  size_t bytes_ = 0;
};

}  // namespace

Model::Receipt::Receipt(std::shared_ptr<Model> model, rt::Env& env)
    : request(fmt::format("{:016x}", env.random_u64())), model_(std::move(model)) {
  model_->receipts_[request] = this;
}

rt::Task<Result<std::vector<Event>>> Model::parse_lines(rt::Cx& cx, BytesView text) const {
  std::vector<Event> events;
  std::map<std::string, size_t> lines;  // by id
  Slice slice;
  if (text.starts_with("\xef\xbb\xbf")) text.remove_prefix(3);
  for (size_t number = 1; !text.empty(); ++number) {
    const BytesView line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    if (slice.ends_with(4 * (line.size() + 1))) ASPEN_CO_CHECK(co_await cx.sleep(0));
    if (line.find_first_not_of(" \t\r") == BytesView::npos) continue;
    Result<Event> event = parse_line(kind_, line);
    if (!event) co_return fail(event.error().code, "line {}: {}", number, event.error().message);
    if (const auto [earlier, added] = lines.emplace(event->id, number); !added) {
      co_return fail(Code::INVALID_ARGUMENT, "line {}: the id \"{}\" is also on line {}", number, event->id,
                     earlier->second);
    }
    events.push_back(*std::move(event));
  }
  co_return events;
}

rt::Task<Result<>> Model::restore(rt::Cx& cx, Bytes state) {
  const Result<std::vector<Event>> events = co_await parse_lines(cx, state);
  if (!events) co_return fail(Code::CORRUPT, "{}", events.error().message);
  Slice slice;
  for (const Event& event : *events) {
    ASPEN_CO_TRY(const RowChange change, table_.apply(event, 0));
    if (slice.ends_with(4 * change.after->bytes)) ASPEN_CO_CHECK(co_await cx.sleep(0));
  }
  co_return Result<>();
}

rt::Task<Result<Reducer::Progress>> Model::apply(rt::Cx& /*cx*/, std::span<const eventlog::Record> records) {
  std::erase_if(watches_, [](const auto& watch) { return watch.expired(); });
  for (size_t i = 0; i < records.size(); ++i) {
    const Result<std::optional<Event>> event = parse_event(kind_, records[i].data);
    if (!event) co_return Progress{i, event.error().message};
    if (!*event) continue;
    Result<RowChange> change = table_.apply(**event, records[i].time);
    for (size_t k = 0; change && k < watches_.size(); ++k) watches_[k].lock()->note(*change);
    const auto receipt = receipts_.find((*event)->request);
    if (receipt != receipts_.end() && receipt->second->outcome) receipt->second->outcome = std::move(change);
  }
  co_return Progress{records.size()};
}

rt::Task<Result<Bytes>> Model::snapshot(rt::Cx& cx) {
  std::vector<RowPtr> rows = table_.rows();
  std::ranges::sort(rows, {}, [](const RowPtr& row) { return row->sequence; });
  Bytes lines;
  Slice slice;
  for (const RowPtr& row : rows) {
    lines += encode_line(kind_, row->item);
    if (slice.ends_with(4 * row->bytes)) ASPEN_CO_CHECK(co_await cx.sleep(0));
  }
  co_return lines;
}

rt::Task<Result<std::vector<RowPtr>>> Model::select(rt::Cx& cx, Query query,
                                                    std::weak_ptr<PendingChanges> watch) {
  std::vector<RowPtr> candidates = table_.rows(query.ids);
  std::erase_if(watches_, [](const auto& one) { return one.expired(); });
  if (!watch.expired()) watches_.push_back(std::move(watch));
  const Filter filter(std::move(query));
  std::vector<RowPtr> rows;
  Slice slice;
  for (RowPtr& row : candidates) {
    if (slice.ends_with(row->bytes)) ASPEN_CO_CHECK(co_await cx.sleep(0));
    if (filter.matches(row)) rows.push_back(std::move(row));
  }
  filter.arrange(rows);
  co_return rows;
}

}  // namespace aspen::projection
