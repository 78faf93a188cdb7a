#include "core/modules/restore/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::restore {

TEST(RestoreFixture, Messages) {
  check_message_fixture<Founding>("restore", "row");
  check_message_fixture<std::variant<Receive, Reply>>("restore", "frame");
}

}  // namespace aspen::restore
