#include "core/modules/stores/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::stores {

TEST(StoresFixture, Messages) {
  check_message_fixture<Entry>("stores", "entry");
  check_message_fixture<Header>("stores", "header");
  check_message_fixture<Request>("stores", "request");
  check_message_fixture<Outcome>("stores", "outcome");
  check_message_fixture<BackupRecord>("stores", "saved");
}

}  // namespace aspen::stores
