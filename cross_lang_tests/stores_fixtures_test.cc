#include "core/modules/stores/partitions.h"
#include "core/modules/stores/pins.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::stores {

TEST(StoresFixture, Messages) {
  check_message_fixture<Entry>("stores", "entry");
  check_message_fixture<Header>("stores", "header");
  check_message_fixture<Request>("stores", "request");
  check_message_fixture<Outcome>("stores", "outcome");
  check_message_fixture<BackupRecord>("stores", "saved");
  check_message_fixture<std::variant<PinCursor, PartitionCount>>("stores", "row");
}

}  // namespace aspen::stores
