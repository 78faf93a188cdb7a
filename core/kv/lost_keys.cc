#include "core/kv/lost_keys.h"

#include <array>
#include <ranges>

#include "core/base/mutant.h"
#include "core/base/printable.h"
#include "core/base/utf8.h"
#include "core/kv/audit.h"

namespace aspen::kv {
namespace {

constexpr size_t kScanStepBytes = 8U << 20U;
constexpr size_t kKeyShownBytesMax = 200;
constexpr size_t kKeysShownMax = 20;

// Those with the history come last.
constexpr std::array<std::pair<layout::RowKind, Keyspace>, 4> kScannedParts{{
    {layout::RowKind::record, Keyspace::user},
    {layout::RowKind::record, Keyspace::system},
    {layout::RowKind::history, Keyspace::user},
    {layout::RowKind::history, Keyspace::system},
}};

}  // namespace

std::string key_title(BytesView key) {
  return printable_message(aspen::quoted(key, kKeyShownBytesMax));
}

std::string Losses::describe() const {
  std::string text;
  for (const Bytes& key : keys.user | std::views::take(kKeysShownMax))
    text += (text.empty() ? "" : ", ") + key_title(key);
  if (keys.user.size() > kKeysShownMax) text += fmt::format(" and {} more", keys.user.size() - kKeysShownMax);
  if (!keys.system.empty())
    text += fmt::format("{}{} of the engine's own", text.empty() ? "" : ", and ", keys.system.size());
  return text;
}

RecordScan::RecordScan(std::shared_ptr<const store::Reader> rows, uint32_t generation, uint64_t compacted,
                       Values values)
    : rows_(std::move(rows)), generation_(generation), compacted_(compacted), values_(values) {}

Result<bool> RecordScan::step() {
  const size_t parts = values_ == Values::read ? kScannedParts.size() : std::size(kKeyspaces);
  for (size_t bytes = 0; part_ < parts; ++part_, row_.reset()) {
    const auto [kind, keyspace] = kScannedParts.at(part_);
    const Bytes prefix = layout::rows_prefix({generation_, keyspace}, kind);
    if (row_ == nullptr) {
      row_ = rows_->iterate_prefix(prefix);
      row_->skip_values();
      row_->seek(prefix);
    }
    for (; row_->valid() && row_->key().starts_with(prefix); row_->next()) {
      if (bytes >= kScanStepBytes) return true;
      ASPEN_CHECK(visit(kind, keyspace));
      bytes += row_->key().size() + row_->value().size();
    }
    ASPEN_CHECK(row_->status());
  }
  return false;
}

Result<> RecordScan::visit(layout::RowKind kind, Keyspace keyspace) {
  const BytesView key = row_->key().substr(layout::kRecordsPrefixBytes);
  uint64_t until = 0;
  if (kind == layout::RowKind::record) {
    ASPEN_TRY(const layout::RecordHead head, layout::decode_record_head(row_->value()));
    digest_ += record_digest(keyspace, key, head.mod_revision);
  } else {
    ASPEN_TRY(until, layout::decode_history_end(row_->value()));
    if (until <= compacted_) return {};
  }
  // If all value files and their mark are gone, an outline passes for a whole row, which only decoding
  // refutes.
  if (values_ == Values::skip && (row_->is_outline() || ASPEN_MUTANT("kv-scan-trusts-rows"))) return {};
  const Result<BytesView> value = row_->load();
  if (!value && value.error().code != Code::CORRUPT) return std::unexpected(value.error());
  if (kind == layout::RowKind::history) {
    if (!value || !layout::decode_history(*value))
      losses_.history_until = std::max(losses_.history_until, until);
  } else if ((!value || !layout::decode_record(*value)) && losses_.keys[keyspace].size() < Losses::kKeysMax) {
    losses_.keys[keyspace].emplace_back(key);
  }
  return {};
}

Result<Losses> find_losses(std::shared_ptr<const store::Reader> rows, uint32_t generation,
                           uint64_t compacted) {
  RecordScan scan(std::move(rows), generation, compacted, RecordScan::Values::read);
  for (bool more = true; more;) {
    ASPEN_TRY(more, scan.step());
  }
  return scan.losses();
}

}  // namespace aspen::kv
