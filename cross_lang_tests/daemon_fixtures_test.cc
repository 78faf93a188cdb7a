#include "core/modules/daemon/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::daemon {

TEST(DaemonFixture, MessagesAndRows) {
  check_message_fixture<Frame>("daemon", "frame");
  check_message_fixture<Row>("daemon", "row");
}

}  // namespace aspen::daemon
