#include "core/module/process.h"

#include <gtest/gtest.h>

namespace aspen::module {
namespace {

TEST(Process, TheProgramIsNamedWithoutItsArguments) {
  const std::vector<std::pair<std::vector<std::string>, std::string>> cases{
      {{}, ""},
      {{"/usr/bin/shop", "--password", "a/b"}, "shop"},
      {{"python3.11", "-X", "dev", "app/shop.py", "secret"}, "shop.py"},
      {{"/venv/bin/python", "/venv/bin/gunicorn", "shop:app"}, "gunicorn"},
      {{"node", "/srv/aspen/lib/app/app_runner.js", "src/shop.mjs"}, "aspen run shop.mjs"},
      {{"python", "-m", "aspen", "run", "shop:app", "--reload"}, "aspen run shop:app"},
      {{"python", "-c", "open('/secret')"}, "python"},
      {{"node", "--env-file=a/b", "server.mjs"}, "server.mjs"},
      {{"bin/aspen", "worker", "resize"}, "aspen worker"},
      {{"aspen", "--ticket", "aspen1secret", "peers"}, "aspen"},
      {{"\x1b[2J\xff"}, R"(\x1b[2J\xff)"}};
  for (const auto& [words, program] : cases) EXPECT_EQ(make_process("host", words, 1).program, program);
  EXPECT_LE(make_process(std::string(300, '\xff'), {}, 1).host.size(), kProcessTextBytesMax);
}

}  // namespace
}  // namespace aspen::module
