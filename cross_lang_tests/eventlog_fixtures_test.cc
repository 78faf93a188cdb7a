#include "core/modules/eventlog/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::eventlog {

TEST(EventLogFixture, CallsAnswersAndChunks) {
  check_message_fixture<Call>("eventlog", "call");
  check_message_fixture<Answer>("eventlog", "answer");
  check_message_fixture<Chunk>("eventlog", "chunk");
}

}  // namespace aspen::eventlog
