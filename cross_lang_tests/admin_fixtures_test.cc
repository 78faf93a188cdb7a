#include "core/modules/admin/request.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::admin {

TEST(AdminFixture, Requests) {
  check_message_fixture<Request>("admin", "request");
}

}  // namespace aspen::admin
