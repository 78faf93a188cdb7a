#include "core/modules/blob/pin_step.h"
#include "core/modules/blob/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::blob {

TEST(BlobFixture, Messages) {
  check_message_fixture<Entry>("blob", "entry");
  check_message_fixture<Request>("blob", "request");
  check_message_fixture<Reply>("blob", "reply");
  check_message_fixture<Saved>("blob", "saved");
  check_message_fixture<PinStep>("blob", "step");
}

}  // namespace aspen::blob
