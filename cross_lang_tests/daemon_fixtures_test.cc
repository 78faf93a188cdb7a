#include "core/modules/daemon/actors/actor_storage.h"
#include "core/modules/daemon/cause.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::daemon {

TEST(DaemonFixture, MessagesAndRows) {
  check_message_fixture<Frame>("daemon", "frame");
  check_message_fixture<Row>("daemon", "row");
  check_message_fixture<ActorValue>("daemon", "actor");
}

TEST(DaemonFixture, SignedStatements) {
  check_message_fixture<Frame>("signed_daemon", "frame");
  check_message_fixture<Signed>("signed_daemon", "signed");
  check_message_fixture<Cause>("signed_daemon", "cause");
}

}  // namespace aspen::daemon
