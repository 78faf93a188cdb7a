#include "core/modules/blob/protocol.h"
#include "core/modules/blob/store_pin.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::blob {

TEST(BlobFixture, Messages) {
  check_message_fixture<Entry>("blob", "entry");
  check_message_fixture<Request>("blob", "request");
  check_message_fixture<Reply>("blob", "reply");
  check_message_fixture<Saved>("blob", "saved");
  check_message_fixture<PinStep>("blob", "step");
  check_message_fixture<std::variant<DeferredPin, OutboxRow, SettledPin>>("blob", "store_step");
}

}  // namespace aspen::blob
