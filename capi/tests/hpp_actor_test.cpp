// Generated actor classes of aspen.hpp: each behaves like a plain object in memory, or a call is refused with
// the field's name. ASPEN_ACTOR_CLASSES=1000 is the full size.
#include <gtest/gtest.h>
#include <stdlib.h>

#include <aspen.hpp>
#include <filesystem>
#include <iomanip>
#include <random>
#include <set>
#include <sstream>
#include <thread>
#include <unordered_set>

namespace {

// How a field is written and read. Those after kConstrained are mistakes that people make.
enum class Form {
  kQuoted,
  kOptional,
  kCached,    // restore() rebuilds a member that is not stored
  kComputed,  // snapshot() also writes a property, which restore() ignores
  kHashSet,
  kConstrained,
  kOmittedWhenEmpty,
  kUnquoted,
  kUnread,
  kCutByRestore,
  kSortedByRestore,  // only declared state notices it
  kCount
};

struct Field {
  std::string name;
  Form form;
  std::optional<std::string> value;
  std::unordered_set<std::string> items = {};
  size_t cached_size = value->size();
};

// The method is a field's name, and its argument is the new value. It returns all fields.
class Generated : public aspen::Actor {
 public:
  explicit Generated(std::vector<Field> fields) : fields_(std::move(fields)) {}

  std::string set(const std::string& name, const std::string& value) {
    std::string all;
    for (Field& field : fields_) {
      if (field.name == name && field.form == Form::kHashSet) field.items.insert(value);
      if (field.name == name && field.form != Form::kHashSet) field.value = value;
      if (field.name == name && field.form == Form::kOptional && value.empty()) field.value.reset();
      if (field.name == name) field.cached_size = value.size();
      if (field.form == Form::kCached) all += std::to_string(field.cached_size);
      all += field.value.value_or("none") + '|';
      for (const std::string& item : std::set(field.items.begin(), field.items.end())) all += item + ',';
    }
    return all;
  }

  std::string call(const aspen::ActorCall& call) override { return set(call.method, call.params); }

  std::string snapshot() override {
    std::ostringstream out;
    for (const Field& field : fields_) {
      if (field.form == Form::kOmittedWhenEmpty && field.value == "") continue;
      out << field.name << ' ';
      if (field.form == Form::kUnquoted) {
        out << *field.value;
      } else if (field.form == Form::kHashSet) {
        for (const std::string& item : field.items) out << std::quoted(item) << ' ';
      } else if (field.value) {
        out << std::quoted(*field.value);
      }
      if (field.form == Form::kComputed) out << ' ' << field.value->size();
      out << '\n';
    }
    return out.str();
  }

  void restore(const std::string& state, uint32_t /*version*/) override {
    std::istringstream lines(state);
    for (std::string line, name; std::getline(lines, line);) {
      std::istringstream in(line);
      in >> name;
      read(*std::ranges::find(fields_, name, &Field::name), in);
    }
  }

 private:
  static void read(Field& field, std::istream& in) {
    std::string text;
    if (field.form == Form::kHashSet) {
      while (in >> std::quoted(text)) field.items.insert(text);
    } else if (field.form != Form::kUnread) {
      const bool present = static_cast<bool>(in >> std::quoted(text));
      field.value = present || field.form != Form::kOptional ? std::optional(text) : std::nullopt;
    }
    field.cached_size = text.size();
    if (field.form == Form::kCutByRestore) field.value = text.substr(0, 2);
    if (field.form == Form::kSortedByRestore) std::ranges::sort(*field.value);
    if (field.form == Form::kConstrained && text.size() > 4)
      throw std::range_error(field.name + " is too long");
  }

  std::vector<Field> fields_;
};

struct Teller : Generated {
  Teller() : Generated({}) {}
  std::string call(const aspen::ActorCall& call) override {
    if (call.method == "pass") call.tell("teller", call.params, "take");
    return {};
  }
};

TEST(HppActor, AToldCallReachesAnotherPartition) {
  std::string dir = testing::TempDir() + "aspen-actor-XXXXXX";
  ASSERT_NE(mkdtemp(dir.data()), nullptr);
  const aspen::Node node = aspen::open(dir + "/data").get();
  {
    const aspen::Partitions bank(node, "bank", 2, {.create = true});
    const auto hosts = bank.host_actors<Teller>("teller");
    std::string away = "b";
    while (&bank.of(away) == &bank.of("a")) away += 'b';
    bank.of("a").actor_call("teller", "a", "pass", away).get();
    while (bank.of("a").actor_get("teller", "a").get().outputs_pending > 0) std::this_thread::yield();
    EXPECT_TRUE(bank.of(away).actor_get("teller", away).result());
    EXPECT_FALSE(bank.of("a").actor_get("teller", away).result());
  }
  node.close().get();
  std::filesystem::remove_all(dir);
}

class GeneratedActors : public testing::TestWithParam<std::string> {};

TEST_P(GeneratedActors, BehaveLikePlainObjectsOrAreRefused) {
  const bool is_declared = GetParam() == "0.5";
  const auto forms = static_cast<unsigned>(is_declared ? Form::kCount : Form::kSortedByRestore);
  std::string dir = testing::TempDir() + "aspen-actor-XXXXXX";
  ASSERT_NE(mkdtemp(dir.data()), nullptr);
  const char* given = getenv("ASPEN_ACTOR_CLASSES");  // NOLINT(concurrency-mt-unsafe): no thread runs yet
  const unsigned classes = given != nullptr ? static_cast<unsigned>(std::stoul(given)) : 40;
  const aspen::Node node = aspen::open(dir + "/data", {.defaults = GetParam()}).get();
  const std::vector<std::string> values{"", "a", "b", "ba", "a b", "longer"};
  size_t kept = 0, refused = 0;
  for (unsigned seed = 0; seed < classes; ++seed) {
    std::mt19937 random(seed);
    std::vector<Field> fields;
    for (size_t i = 0, count = 1 + (random() % 5); i < count; ++i) {
      const auto form = static_cast<Form>(random() % forms);
      fields.push_back({"field" + std::to_string(i), form, values[random() % 3]});
    }
    const std::string kind = "class" + std::to_string(seed);
    const aspen::Server host = node.host_actors(kind, [&] { return std::make_unique<Generated>(fields); });
    std::vector<Generated> plain(2, Generated(fields));
    for (int step = 0; step < 12; ++step) {
      const size_t actor = random() % plain.size();
      const Field& field = fields[random() % fields.size()];
      const std::string& value = values[random() % values.size()];
      const auto reply = node.actor_call(kind, std::to_string(actor), field.name, value).result();
      ++(reply ? kept : refused);
      if (reply) {
        ASSERT_EQ(*reply, plain[actor].set(field.name, value)) << "seed " << seed;
      } else if (is_declared && field.form == Form::kHashSet) {
        ASSERT_NE(std::string(reply.error().what()).find("write a hash table sorted"), std::string::npos);
      } else {
        ASSERT_GE(field.form, Form::kConstrained) << "seed " << seed << ": " << reply.error().what();
        ASSERT_NE(std::string(reply.error().what()).find(field.name), std::string::npos)
            << reply.error().what();
      }
    }
  }
  EXPECT_GT(refused, 0U);
  EXPECT_GT(kept, 2 * refused);
  node.close().get();
  std::filesystem::remove_all(dir);
}

INSTANTIATE_TEST_SUITE_P(HppActor, GeneratedActors, testing::Values("0.4", "0.5"));

// Its restore() sorts the state, so it overwrites a stored value with the same bytes in another order.
struct Sorter : aspen::Actor {
  std::string call(const aspen::ActorCall& call) override { return letters += call.params; }
  std::string snapshot() override { return letters; }
  void restore(const std::string& state, uint32_t /*version*/) override {
    std::ranges::sort(letters = state);
  }
  std::string letters;
};

TEST(HppActor, ARestoreThatReordersTheStateIsRefusedWithDeclaredState) {
  for (const std::string release : {"0.4", "0.5"}) {
    std::string dir = testing::TempDir() + "aspen-actor-XXXXXX";
    ASSERT_NE(mkdtemp(dir.data()), nullptr);
    const aspen::Node node = aspen::open(dir + "/data", {.defaults = release}).get();
    {
      const aspen::Server host = node.host_actors<Sorter>("sorter");
      EXPECT_EQ(node.actor_call("sorter", "a", "add", "b").get(), "b");
      const auto reply = node.actor_call("sorter", "a", "add", "a").result();
      const std::string text = reply ? *reply : std::string(reply.error().what());
      EXPECT_NE(text.find(release == "0.4" ? "ba" : "keep the order"), std::string::npos) << text;
      EXPECT_EQ(static_cast<bool>(reply), release == "0.4");
    }
    node.close().get();
    std::filesystem::remove_all(dir);
  }
}

}  // namespace
