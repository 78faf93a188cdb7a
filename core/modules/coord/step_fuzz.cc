// Applies the input, a list of length-prefixed steps, to one object. No step may stop the state machine, and
// no claim may outlive its lease.
#include <cstdlib>

#include "core/kv/limits.h"
#include "core/module/system_store.h"
#include "core/node/test_machine.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  coord::TestMachine log;
  const kv::LeaseId lease = log.grant();
  for (wire::Reader reader(as_bytes(data, size)); reader.ok() && !reader.at_end();) {
    const BytesView step = reader.bytes(limits::kValueBytesMax, "step");
    if (!codec::refused_or_canonical<coord::Step>(step)) std::abort();
    std::ignore = log.write({{.kind = kv::Op::Kind::step, .key = "name", .value = Bytes(step)}});
    log.advance(kSecond);
  }
  log.expire(lease);
  log.advance();
  for (const kv::KeyRecord& row : log.rows()) {
    if (row.key.starts_with(module::system_key(module::Area::coord_lease, {}))) std::abort();
  }
  return 0;
}
