// The frames and the row of restores, and the answers of a backup's source.
#include <cstdlib>

#include "core/backup/backup_location.h"
#include "core/module/history.h"
#include "core/modules/restore/protocol.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace aspen;
  const BytesView bytes = as_bytes(data, size);
  if (!codec::refused_or_canonical<std::variant<restore::Founding, restore::Receive, restore::Reply>>(bytes))
    std::abort();
  if (!codec::refused_or_canonical<std::variant<module::History, module::Gap>>(bytes)) std::abort();
  if (node::decode_fetch_answer(bytes) && !bytes.starts_with("ok ")) std::abort();
  if (const auto sizes = node::decode_fetch_list(bytes); sizes && sizes->empty() != bytes.empty())
    std::abort();
  return 0;
}
