#include <gtest/gtest.h>

#include "layers/support/cli.hpp"
#include "layers/support/json.hpp"
#include "layers/support/process.hpp"

namespace {

using namespace std::chrono_literals;

struct Parsed {
  std::string name;
  aspen::Strings words, tags;
  aspen::Duration ttl{};
  bool json = false;
};

Parsed parse(std::vector<const char*> argv) {
  aspen_plugin_command_t c{};
  c.argc = static_cast<int>(argv.size());
  c.argv = argv.data();
  layers::Cli cli(aspen::PluginCommand(c, "note"), "notes");
  Parsed given;
  cli.command("list", "list them", [] { return 1; });
  cli.command("add", "add one", [] { return 0; })
      .argument("NAME", given.name, "its name")
      .rest("WORD", given.words, "its words")
      .option("--tag", "TAG", given.tags, "a tag")
      .duration("--ttl", given.ttl, "its lifetime");
  EXPECT_EQ(cli.run(), 0);
  given.json = cli.json();
  return given;
}

TEST(Cli, ArgumentsArriveUnchanged) {
  const Parsed given = parse({"note", "add", "list", "--tag", "[x,y]", "--tag=b", "[a,b]", "", "--ttl", "1m",
                              "-o", "json", "--", "--ttl", "--"});
  EXPECT_EQ(given.name, "list");
  EXPECT_EQ(given.words, (aspen::Strings{"[a,b]", "", "--ttl", "--"}));
  EXPECT_EQ(given.tags, (aspen::Strings{"[x,y]", "b"}));
  EXPECT_EQ(given.ttl, 60s);
  EXPECT_TRUE(given.json);
}

TEST(Cli, MistakesAreUsageErrors) {
  EXPECT_THROW(parse({"note"}), aspen::UsageError);
  EXPECT_THROW(parse({"note", "add"}), aspen::UsageError);
  EXPECT_THROW(parse({"note", "list", "more"}), aspen::UsageError);
  EXPECT_THROW(parse({"note", "add", "a", "--frob"}), aspen::UsageError);
  EXPECT_THROW(parse({"note", "add", "a", "--ttl", "soon"}), aspen::UsageError);
  EXPECT_THROW(parse({"note", "add", "a", "-o", "xml"}), aspen::UsageError);
}

TEST(Json, FieldsAreChecked) {
  const layers::Json request = layers::parse_json(R"({"a": -1, "b": 1.5, "c": 7, "d": null})");
  EXPECT_THROW(layers::field<uint64_t>(request, "a"), aspen::BadRequest);
  EXPECT_THROW(layers::field<int>(request, "b"), aspen::BadRequest);
  EXPECT_THROW(layers::field<std::string>(request, "c"), aspen::BadRequest);
  EXPECT_EQ(layers::field<int>(request, "c"), 7);
  EXPECT_EQ(layers::field(request, "d", 3), 3);
  EXPECT_THROW(layers::parse_json(std::string(100'000, '[')), aspen::BadRequest);
}

TEST(Process, PipesMoreThanABufferBothWays) {
  const std::string input(1 << 20, 'x');
  const layers::Finished done =
      layers::run({.arguments = {"sh", "-c", "cat; echo $WORD >&2; exit 3"}, .environment = {{"WORD", "oh"}}},
                  {.input = input});
  EXPECT_EQ(done.output, input);
  EXPECT_EQ(done.errors, "oh\n");
  EXPECT_EQ(done.status, 3);
  EXPECT_EQ(layers::run({.arguments = {"true"}}, {.input = input}).status, 0);
}

TEST(Process, LimitsEndTheChild) {
  EXPECT_THROW(layers::run({.arguments = {"sleep", "1000"}}, {.timeout = 10ms}), aspen::Error);
  EXPECT_THROW(layers::run({.arguments = {"yes"}}, {.output_bytes_max = 1000}), aspen::Error);
  EXPECT_THROW(layers::run({.arguments = {"aspen-no-such-program"}}), aspen::Error);
}

}  // namespace
