#include "core/modules/fleet/group_spec.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::daemon {

TEST(FleetFixture, MessagesAndRows) {
  check_message_fixture<Frame>("fleet", "frame");
  check_message_fixture<FleetRow>("fleet", "row");
}

}  // namespace aspen::daemon
