#include "core/modules/queue/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::coord::queue {

TEST(QueueFixture, RequestsAndReplies) {
  check_message_fixture<Request>("queue", "request");
  check_message_fixture<std::variant<Reply>>("queue", "reply");
}

}  // namespace aspen::coord::queue
