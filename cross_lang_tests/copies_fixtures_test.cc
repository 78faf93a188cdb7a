#include "core/modules/copies/group_archive.h"
#include "core/modules/copies/program_groups.h"
#include "core/modules/copies/protocol.h"
#include "core/modules/named_groups/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::copies {

TEST(CopiesFixture, Messages) {
  check_message_fixture<Request>("copies", "request");
  check_message_fixture<Reply>("copies", "reply");
  check_message_fixture<GroupRow>("copies", "row");
  check_message_fixture<GroupRecord>("copies", "saved");
  check_message_fixture<named_groups::Frame>("copies", "named");
}

}  // namespace aspen::copies
