#include "core/modules/collections/endpoint.h"
#include "core/modules/collections/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::collections {

TEST(CollectionFixture, Messages) {
  check_message_fixture<std::variant<Write, Outcome, Summary, Listing>>("collection", "message");
}

}  // namespace aspen::collections
