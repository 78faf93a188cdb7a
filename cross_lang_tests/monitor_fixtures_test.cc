#include "core/modules/monitor/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::monitor {

TEST(MonitorFixture, Messages) {
  check_message_fixture<Frame>("monitor", "frame");
}

}  // namespace aspen::monitor
