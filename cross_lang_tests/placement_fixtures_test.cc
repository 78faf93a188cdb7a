#include "core/modules/placement/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::placement {

TEST(PlacementFixture, Messages) {
  check_message_fixture<Request>("placement", "request");
  check_message_fixture<Reply>("placement", "reply");
  check_message_fixture<Pins>("placement", "row");
}

}  // namespace aspen::placement
