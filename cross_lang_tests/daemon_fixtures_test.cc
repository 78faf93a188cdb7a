#include "core/modules/daemon/actors/actor_storage.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::daemon {

TEST(DaemonFixture, MessagesAndRows) {
  check_message_fixture<Frame>("daemon", "frame");
  check_message_fixture<Row>("daemon", "row");
  check_message_fixture<ActorValue>("daemon", "actor");
}

}  // namespace aspen::daemon
