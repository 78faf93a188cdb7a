// The input is read as each kind of message, and as a series of commands with a length byte each. Whatever
// they did, the log must be consistent and its records must read back.
#include "core/base/assert.h"
#include "core/modules/eventlog/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  using namespace aspen::eventlog;
  const BytesView bytes = as_bytes(data, size);
  ASPEN_ASSERT(codec::refused_or_canonical<Call>(bytes));
  ASPEN_ASSERT(codec::refused_or_canonical<Answer>(bytes));
  ASPEN_ASSERT(codec::refused_or_canonical<Chunk>(bytes));
  State state{{.id = 1, .page_bytes = 64, .segment_pages = 2}, Settings::of_new_log({})};
  std::vector<Page> pages;
  for (size_t at = 0; at < size; at += 1 + size_t{data[at]}) {
    ++state.applied;
    state.apply(bytes.substr(at + 1, data[at]), static_cast<WallNs>(at), pages);
    ASPEN_ASSERT(state.is_consistent() && pages.size() == state.end_page());
  }
  ASPEN_ASSERT(codec::decode<State>(codec::encode(state), "state").has_value());
  View view{state.geometry,
            {},
            state.tail.end,
            state.tail.as_page(state.geometry),
            [&pages](uint64_t number) -> Result<Page> { return pages.at(number); }};
  const uint64_t from = view.end.offset / 2;
  const Result<Found> found = find_records(view, {{.offset = from}, 0, kBatchRecordsMax});
  ASPEN_ASSERT(found && found->start.offset == from && found->records.empty() == (from == view.end.offset));
  // A base that is no record boundary may give errors, but no more.
  view.base = state.base;
  std::ignore = find_records(view, {{.offset = state.first}, 0, kBatchRecordsMax});
  return 0;
}
