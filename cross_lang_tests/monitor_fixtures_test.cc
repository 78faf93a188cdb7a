#include "core/modules/monitor/protocol.h"
#include "core/modules/reports/report.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::monitor {

TEST(MonitorFixture, Messages) {
  check_message_fixture<Frame>("monitor", "frame");
  check_message_fixture<reports::Report>("monitor", "row");
}

}  // namespace aspen::monitor
