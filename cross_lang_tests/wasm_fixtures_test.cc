#include "core/modules/wasm/protocol.h"
#include "cross_lang_tests/message_fixture.h"

namespace aspen::wasm {

TEST(WasmFixture, Messages) {
  check_message_fixture<Deployment>("wasm", "deployment");
  check_message_fixture<RunRequest>("wasm", "request");
  check_message_fixture<RunResult>("wasm", "result");
  check_message_fixture<Image>("wasm", "image");
}

}  // namespace aspen::wasm
