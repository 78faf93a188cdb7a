#include "core/modules/inspect/protocol.h"
#include "core/modules/monitor/protocol.h"
#include "core/modules/reports/report.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::monitor {

TEST(MonitorFixture, Messages) {
  check_message_fixture<Frame>("monitor", "frame");
  check_message_fixture<reports::Report>("monitor", "row");
  check_message_fixture<inspect::Frame>("inspect", "frame");
}

}  // namespace aspen::monitor
