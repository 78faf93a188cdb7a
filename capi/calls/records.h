// The results of modules' operations as C structs. The structs point into the engine's values, which the
// operation keeps, so payloads are not copied. Callers get pointers to the structs, which lets them grow.
//
// Thread safety: built before the operation completes, read-only afterwards.
#pragma once

#include <forward_list>
#include <span>
#include <typeinfo>

#include "capi/op.h"
#include "core/module/headers.h"

namespace aspen::capi {

// Converts fields, and owns the memory that a conversion needs.
class RecordStore {
 public:
  explicit RecordStore(const std::type_info& record) : record(record) {}
  virtual ~RecordStore() = default;
  RecordStore(const RecordStore&) = delete;
  RecordStore& operator=(const RecordStore&) = delete;

  template <typename From, std::integral To>
  void set(From from, To& to) {
    static_assert(sizeof(From) <= sizeof(To));
    to = static_cast<To>(from);
  }
  void set(const std::string& from, const char*& to) { to = from.c_str(); }
  void set(const Bytes& from, const void*& data, size_t& size) {
    data = from.c_str();
    size = from.size();
  }
  // Requires, of these two: a NUL follows the view.
  void set(std::same_as<std::string_view> auto from, const char*& to) { to = from.data(); }
  void set(std::same_as<BytesView> auto from, const void*& data, size_t& size) {
    data = from.data();
    size = from.size();
  }
  void set(const std::optional<NodeId>& from, const char*& to) {
    if (from && from != last_node_) {  // neighbours in a batch usually come from the same node
      last_node_ = from;
      node_texts_.push_front(from->to_string());
    }
    to = from ? node_texts_.front().c_str() : "";
  }
  template <typename Item>
  void set(const std::vector<Item>& from, const char* const*& items, size_t& count) {
    std::vector<const char*>& list = lists_.emplace_front(from.size());
    for (size_t i = 0; i < from.size(); ++i) set(from[i], list[i]);
    items = list.data();
    count = list.size();
  }
  void set(std::span<const module::Header> from, const aspen_header_t*& items, size_t& count) {
    count = from.size();
    items = nullptr;
    if (from.empty()) return;
    std::vector<aspen_header_t>& list = headers_.emplace_front();
    for (const module::Header& header : from) list.push_back({header.name.c_str(), header.value.c_str()});
    items = list.data();
  }

  const std::type_info& record;  // of the RecordList that this is

 private:
  std::optional<NodeId> last_node_;
  std::forward_list<std::string> node_texts_;
  std::forward_list<std::vector<const char*>> lists_;
  std::forward_list<std::vector<aspen_header_t>> headers_;
};

template <typename Value, typename Record>
using Exporter = void (*)(RecordStore&, const Value&, Record&);

template <typename Record>
struct RecordList : RecordStore {
  RecordList() : RecordStore(typeid(Record)) {}
  std::span<const Record* const> pointers;
};

template <typename Value, typename Record>
class ExportedRecord final : public RecordList<Record> {
 public:
  ExportedRecord(Value value, Exporter<Value, Record> exporter) : value_(std::move(value)) {
    exporter(*this, value_, record_);
    this->pointers = {&pointer_, 1};
  }

 private:
  Value value_;
  Record record_{};
  const Record* pointer_ = &record_;
};

template <typename Value, typename Record>
class ExportedRecords final : public RecordList<Record> {
 public:
  ExportedRecords(std::vector<Value> values, Exporter<Value, Record> exporter)
      : values_(std::move(values)), records_(values_.size()), pointers_(values_.size()) {
    this->pointers = pointers_;
    for (size_t i = 0; i < values_.size(); ++i) {
      exporter(*this, values_[i], records_[i]);
      pointers_[i] = &records_[i];
    }
  }

 private:
  std::vector<Value> values_;
  std::vector<Record> records_;
  std::vector<const Record*> pointers_;
};

// Null and 0 if `op` is null, pending or failed, or has another kind of result.
template <typename Record>
const Record* const* records_of(const aspen_op_t* op, size_t* count) {
  const OpResult* result = result_of(op);
  const RecordStore* store = result != nullptr ? result->records.get() : nullptr;
  const bool matches = store != nullptr && store->record == typeid(Record);
  const auto* list = matches ? static_cast<const RecordList<Record>*>(store) : nullptr;
  if (count != nullptr) *count = list != nullptr ? list->pointers.size() : 0;
  return list != nullptr ? list->pointers.data() : nullptr;
}

template <typename Record>
const Record* record_of(const aspen_op_t* op) {
  size_t count = 0;
  const Record* const* records = records_of<Record>(op, &count);
  return count > 0 ? records[0] : nullptr;
}

}  // namespace aspen::capi
