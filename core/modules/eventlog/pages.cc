#include "core/modules/eventlog/pages.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "core/base/crc32c.h"

namespace aspen::eventlog {
namespace {

static_assert(std::endian::native == std::endian::little);
static_assert(sizeof(uint32_t) + sizeof(Mark) == kPageHeaderBytes);

constexpr size_t kVarintBytesMax = 10;

uint32_t page_checksum(const Geometry& geometry, uint64_t number, BytesView page) {
  const uint64_t place[] = {geometry.id, number};
  return crc32c(page.substr(sizeof(uint32_t)), crc32c({reinterpret_cast<const char*>(place), sizeof place}));
}

Page make_page(const Geometry& geometry, uint64_t number, const Mark& mark, BytesView payload) {
  Bytes page;
  page.reserve(kPageHeaderBytes + payload.size());
  page.append(sizeof(uint32_t), '\0')
      .append(reinterpret_cast<const char*>(&mark), sizeof mark)
      .append(payload);
  const uint32_t checksum = page_checksum(geometry, number, page);
  std::memcpy(page.data(), &checksum, sizeof checksum);
  return std::make_shared<const Bytes>(std::move(page));
}

Mark mark_of(const Bytes& page) {
  Mark mark;
  std::memcpy(&mark, page.data() + sizeof(uint32_t), sizeof mark);
  return mark;
}

char* put_varint(char* out, uint64_t value) {
  for (; value >= 0x80; value >>= 7) *out++ = static_cast<char>(value | 0x80);
  *out++ = static_cast<char>(value);
  return out;
}

Result<Page> load_page(const View& view, uint64_t number) {
  return number == view.geometry.page_of(view.end.position) ? view.tail : view.load(number);
}

// Whether no record before `mark` reaches `from`.
bool is_behind(const Mark& mark, const Mark& from) {
  return mark.offset <= from.offset || mark.position <= from.position || mark.time < from.time;
}

// The last boundary in a page header that is behind. Damaged pages are passed over, so that they hide only
// their own records.
Result<Mark> search(const View& view, const Query& query) {
  Mark best = view.base;
  uint64_t low = view.geometry.page_of(best.position) + 1;
  uint64_t high = view.geometry.page_of(view.end.position) + 1;
  const uint64_t guesses[] = {query.hint, query.hint + 1, high - 1};
  for (size_t step = 0; low < high; ++step) {
    const uint64_t middle = step < std::size(guesses) ? guesses[step] : low + (high - low) / 2;
    if (middle < low || middle >= high) continue;
    uint64_t at = middle;
    Result<Page> page = load_page(view, at);
    while (!page && page.error().code == Code::CORRUPT && at + 1 < high) page = load_page(view, ++at);
    if (!page && page.error().code != Code::CORRUPT) return forward_error(std::move(page));
    if (page && is_behind(mark_of(**page), query.from)) {
      best = mark_of(**page);
      low = at + 1;
    } else {
      high = middle;
    }
  }
  return best;
}

// Goes from one record to the next.
class Walker {
 public:
  Walker(const View& view, const Mark& at) : view_(view), at_(at) {}

  const Mark& at() const { return at_; }
  bool at_end() const { return at_.position >= view_.end.position; }

  // Reads the head of the record at(), and returns its time.
  Result<WallNs> peek() {
    data_ = at_.position;
    ASPEN_TRY(size_, varint());
    ASPEN_TRY(const uint64_t delta, varint());
    if (size_ > kRecordBytesMax || data_ + size_ > view_.end.position) return malformed();
    time_ = static_cast<WallNs>(static_cast<uint64_t>(at_.time) + delta);
    return time_;
  }
  // These two require peek().
  void skip() { at_ = {at_.offset + 1, data_ + size_, time_}; }
  Result<Record> take() {
    Record record{at_.offset, time_, {}};
    record.data.reserve(size_);
    while (record.data.size() < size_) {
      ASPEN_TRY(const BytesView rest, rest_of_page(data_ + record.data.size()));
      record.data.append(rest.substr(0, size_ - record.data.size()));
    }
    skip();
    return record;
  }

 private:
  Result<BytesView> rest_of_page(uint64_t position) {
    if (position >= view_.end.position) return malformed();
    if (page_ == nullptr || position - page_start_ >= view_.geometry.payload_bytes()) {
      const uint64_t number = view_.geometry.page_of(position);
      ASPEN_TRY(page_, load_page(view_, number));
      page_start_ = number * view_.geometry.payload_bytes();
    }
    return BytesView(*page_).substr(kPageHeaderBytes + position - page_start_);
  }

  Result<uint64_t> varint() {
    uint64_t value = 0;
    for (unsigned shift = 0; shift < 64; shift += 7) {
      ASPEN_TRY(const BytesView rest, rest_of_page(data_++));
      const auto byte = static_cast<uint8_t>(rest.front());
      value |= uint64_t{byte & 0x7fu} << shift;
      if (byte < 0x80) return value;
    }
    return malformed();
  }

  std::unexpected<Error> malformed() const {
    auto failure = fail(Code::CORRUPT, "the record at offset {} is malformed", at_.offset);
    failure.error().revision = view_.geometry.page_of(at_.position);
    return failure;
  }

  const View& view_;
  Mark at_;
  Page page_;
  uint64_t page_start_ = 0;
  uint64_t data_ = 0;  // position, size and time of the record that was peeked at
  uint64_t size_ = 0;
  WallNs time_ = 0;
};

}  // namespace

void Tail::append(const Geometry& geometry, WallNs time, BytesView data, std::vector<Page>& sealed) {
  time = std::max(time, end.time);
  char buffer[2 * kVarintBytesMax];
  const BytesView head(buffer,
                       put_varint(put_varint(buffer, data.size()), static_cast<uint64_t>(time - end.time)));
  uint64_t number = geometry.page_of(end.position);
  end = {end.offset + 1, end.position + head.size() + data.size(), time};
  for (BytesView part : {head, data}) {
    while (!part.empty()) {
      const size_t taken = std::min<size_t>(part.size(), geometry.payload_bytes() - payload.size());
      payload.append(part.substr(0, taken));
      part.remove_prefix(taken);
      if (payload.size() < geometry.payload_bytes()) break;
      sealed.push_back(make_page(geometry, number++, mark, payload));
      payload.clear();
      mark = end;
    }
  }
}

Page Tail::as_page(const Geometry& geometry) const {
  return make_page(geometry, geometry.page_of(end.position), mark, payload);
}

void renumber_pages(const Geometry& geometry, uint64_t id, uint64_t first, Bytes& pages) {
  for (size_t at = 0; at < pages.size(); at += geometry.page_bytes, ++first) {
    const BytesView page = BytesView(pages).substr(at, geometry.page_bytes);
    if (!is_intact(geometry, first, page)) continue;
    const uint32_t checksum = page_checksum({.id = id}, first, page);
    std::memcpy(&pages[at], &checksum, sizeof checksum);
  }
}

bool is_intact(const Geometry& geometry, uint64_t number, BytesView page) {
  if (page.size() != geometry.page_bytes) return false;
  uint32_t stored = 0;
  std::memcpy(&stored, page.data(), sizeof stored);
  return stored == page_checksum(geometry, number, page);
}

Result<Found> find_records(const View& view, const Query& query) {
  const Mark& from = query.from;
  if (is_behind(view.end, from)) return Found{view.end, 0, view.geometry.page_of(view.end.position)};
  ASPEN_TRY(const Mark start, search(view, query));
  Walker walker(view, start);
  Found found;
  for (; !walker.at_end(); walker.skip()) {
    ASPEN_TRY(found.time, walker.peek());
    if (walker.at().offset >= from.offset && walker.at().position >= from.position && found.time >= from.time)
      break;
  }
  found.start = walker.at();
  const size_t bytes_max = lab_limit("eventlog-read-bytes", kReadBytes, 1000);
  for (size_t bytes = 0; !walker.at_end() && found.records.size() < query.count_max && bytes < bytes_max;) {
    const Result<WallNs> head = walker.peek();
    Result<Record> record = head ? walker.take() : std::unexpected(head.error());
    if (!record && found.records.empty()) return forward_error(std::move(record));
    if (!record) break;
    bytes += record->data.size();
    found.records.push_back(*std::move(record));
  }
  found.page = view.geometry.page_of(walker.at().position);
  return found;
}

uint64_t offset_after_damage(const View& view, uint64_t number) {
  while (++number <= view.geometry.page_of(view.end.position)) {
    if (const Result<Page> page = load_page(view, number)) return mark_of(**page).offset;
  }
  return view.end.offset;
}

}  // namespace aspen::eventlog
