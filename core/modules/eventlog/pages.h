// The records of a log as one byte stream, cut into checksummed pages of a fixed size.
//
// A record is its size, the time since the record before it (both varints), and its data. Each page's header
// names the first record boundary at or after the page's start, so a binary search over the pages finds an
// offset or a time, and no index has to be kept. The stream depends only on the committed commands: page n is
// the same on every replica, and a damaged one can be replaced by any other replica's.
//
//   page: crc32c u32 | offset u64 | position u64 | time i64 | payload        little endian
//
// The checksum also covers the log's id and the page's number.
// Thread safety: none needed; values.
#pragma once

#include <functional>
#include <memory>

#include "core/base/error.h"
#include "core/modules/eventlog/limits.h"
#include "core/modules/eventlog/types.h"

namespace aspen::eventlog {

inline constexpr size_t kPageHeaderBytes = 28;
inline constexpr uint64_t kNumberMax = uint64_t{1} << 62;  // of offsets and positions, so sums cannot wrap

// Fixed when a log is created.
struct Geometry {
  uint64_t id = 0;
  uint32_t page_bytes = kPageBytes;
  uint32_t segment_pages = kSegmentPages;

  uint64_t payload_bytes() const { return page_bytes - kPageHeaderBytes; }
  uint64_t page_of(uint64_t position) const { return position / payload_bytes(); }
  bool operator==(const Geometry&) const = default;
  static void fields(auto& self, auto& field) {
    field("id", self.id, {.min = 1, .max = kUnlimited});
    field("page_bytes", self.page_bytes, {.min = 64, .max = 64u << 10});
    field("segment_pages", self.segment_pages, {.min = 1, .max = 1u << 16});
  }
};

// A boundary between two records.
struct Mark {
  uint64_t offset = 0;    // of the record after it
  uint64_t position = 0;  // in the stream
  WallNs time = 0;        // of the record before it

  bool operator==(const Mark&) const = default;
  static void fields(auto& self, auto& field) {
    field("offset", self.offset, {.max = kNumberMax});
    field("position", self.position, {.max = kNumberMax});
    field("time", self.time);
  }
};

using Page = std::shared_ptr<const Bytes>;

// The end of a stream. Full pages are never changed, so the last, partial one is kept here.
struct Tail {
  Mark end;
  Mark mark;  // for its header
  Bytes payload;

  // Adds the pages that the record fills to `sealed`.
  void append(const Geometry& geometry, WallNs time, BytesView data, std::vector<Page>& sealed);
  Page as_page(const Geometry& geometry) const;
  static void fields(auto& self, auto& field) {
    field("end", self.end);
    field("mark", self.mark);
    field("payload", self.payload, {.max = 64u << 10});
  }
};

bool is_intact(const Geometry& geometry, uint64_t number, BytesView page);
// Makes those of the pages from `first` on that are intact belong to the log `id`.
void renumber_pages(const Geometry& geometry, uint64_t id, uint64_t first, Bytes& pages);

// A log at one moment.
struct View {
  Geometry geometry;
  Mark base;  // nothing before it is kept
  Mark end;
  Page tail;
  // Gives a full page that is intact. Errors: CORRUPT, with the page's number as Error::revision; any other.
  std::function<Result<Page>(uint64_t number)> load = {};
};

struct Query {
  Mark from;          // the first record that reaches all of this offset, position and time
  uint64_t hint = 0;  // the page to try first
  uint32_t count_max = 0;
};

struct Found {
  Mark start;         // before that record, or the end
  WallNs time = 0;    // of that record
  uint64_t page = 0;  // in which the record after the last one begins
  std::vector<Record> records = {};
};

// Reads about kReadBytes, and stops early before a page that cannot be loaded. Errors: those of View::load,
// if no record was read.
Result<Found> find_records(const View& view, const Query& query);

// The first offset that does not depend on the damaged page `number`.
uint64_t offset_after_damage(const View& view, uint64_t number);

}  // namespace aspen::eventlog
