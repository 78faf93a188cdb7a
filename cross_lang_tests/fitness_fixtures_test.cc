#include "core/modules/fitness/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::fitness {

TEST(FitnessFixture, Messages) {
  check_message_fixture<Frame>("fitness", "frame");
}

}  // namespace aspen::fitness
