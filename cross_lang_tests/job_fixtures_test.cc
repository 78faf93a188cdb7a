#include "core/modules/jobs/board/flow_rows.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::coord::board {

TEST(JobFixture, RequestsAndReplies) {
  check_message_fixture<Request>("jobs", "request");
  check_message_fixture<std::variant<Reply, Grant>>("jobs", "reply");
  check_message_fixture<Suspension>("jobs", "suspension");
  check_message_fixture<std::variant<Advanced, EntriesRow, module::CallRecord>>("jobs", "run");
}

}  // namespace aspen::coord::board
