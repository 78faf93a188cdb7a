// Composes actor classes and workflows from traits, and prints a line of JSON for each. It uses only the API
// of release 0.2.
#include <algorithm>
#include <aspen.hpp>
#include <iomanip>
#include <iostream>
#include <random>
#include <sstream>

namespace released {

using aspen::Strings;
using aspen::Workflow;
using namespace std::chrono_literals;

constexpr size_t kCasesAtOnce = 16;

// What restore() makes of a field that snapshot() wrote. Each call appends its argument to every field.
const std::map<std::string, std::function<void(std::string&)>> kFields{
    {"exact", [](std::string&) {}},
    {"reordered", [](std::string& text) { std::ranges::reverse(text); }},
    {"expiring", [](std::string& text) { std::erase(text, 'b'); }},
    {"normalised", [](std::string& text) { std::ranges::replace(text, 'A', 'a'); }},
    {"stamped", [](std::string& text) { text += '+'; }},
    {"unread", [](std::string& text) { text.clear(); }},
    {"unloadable", [](std::string& text) { text = std::to_string(std::stoi(text)); }},
};

class Composed : public aspen::Actor {
 public:
  explicit Composed(const Strings& traits) {
    for (const std::string& trait : traits) fields_[trait] = "";
  }
  std::string call(const aspen::ActorCall& call) override {
    for (auto& [trait, text] : fields_) text += call.params;
    return snapshot();
  }
  std::string snapshot() override {
    std::string state;
    for (const auto& [trait, text] : fields_) state += text + '|';
    return state;
  }
  void restore(const std::string& state, uint32_t /*version*/) override {
    std::istringstream in(state);
    for (auto& [trait, text] : fields_) {
      std::getline(in, text, '|');
      kFields.at(trait)(text);
    }
  }

 private:
  std::map<std::string, std::string> fields_;
};

struct Attempt {
  std::string step(const std::string& name, const std::string& value) const {
    return flow
        .step(name,
              [&] {
                ++effects;
                return value;
              })
        .data;
  }

  Workflow& flow;
  size_t replays;             // before this attempt
  std::atomic<int>& effects;  // of all attempts
};

const std::map<std::string, std::function<std::string(const Attempt&)>> kParts{
    {"repeated_name",
     [](const Attempt& run) {
       const std::string first = run.step("again", "1");
       run.flow.sleep(1ms);
       return first + run.step("again", "2");
     }},
    {"rotating_loop",
     [](const Attempt& run) {
       Strings parts{"a", "b", "c"};
       for (size_t i = run.replays; i < run.replays + 3; ++i)
         parts[i % 3] = run.step(parts[i % 3], parts[i % 3]);
       return parts[0] + parts[1] + parts[2];
     }},
    {"threads",
     [](const Attempt& run) {
       const auto copy = [&](const std::string& page) {
         return run.step("save" + page, run.step("load" + page, page));
       };
       auto other = std::async(std::launch::async, copy, "1");
       const std::string own = copy("2");
       return own + other.get();
     }},
    {"parallel",
     [](const Attempt& run) {
       const Workflow::Branch branch{[] { return aspen::Body("p"); }};
       return run.flow.parallel({{"x", branch}, {"y", branch}}).at("y").data;
     }},
    {"nested_steps",
     [](const Attempt& run) { return run.flow.step("outer", [&] { return run.step("inner", "i"); }).data; }},
    {"caught_failure",
     [](const Attempt& run) -> std::string {
       try {
         return run.flow.step("fails", [] { throw std::range_error("declined"); }).data;
       } catch (const std::range_error& error) {
         return error.what();
       }
     }},
    {"version_after_nested_steps",
     [](const Attempt& run) {
       run.flow.step("around", [&] { return run.step("within", ""); });
       run.flow.sleep(1ms);
       return run.flow.version("second") ? "new" : "old";
     }},
    {"child", [](const Attempt& run) { return run.flow.child("child", "fixed").data; }},
    {"varying_child_payload",
     [](const Attempt& run) { return run.flow.child("child", std::to_string(run.replays)).data; }},
};

std::string run_actor(const aspen::Node& node, const std::string& kind, const Strings& traits) {
  const aspen::Server host = node.host_actors(kind, [&] { return std::make_unique<Composed>(traits); });
  std::string replies;
  for (const char* letter : {"A", "b", "c"}) replies += node.actor_call(kind, "ada", "add", letter).get();
  return replies;
}

std::string run_workflow(const aspen::Node& node, const std::string& kind, const Strings& traits,
                         bool strict) {
  std::atomic<size_t> attempts = 0;
  std::atomic<int> effects = 0;
  const auto handler = [&](Workflow& flow) {
    const Attempt attempt{flow, attempts++, effects};
    std::string seen;
    for (const std::string& trait : traits) seen += kParts.at(trait)(attempt) + '|';
    flow.sleep(1ms);
    return seen + std::to_string(effects);
  };
  const aspen::Server worker = node.workflow(kind, handler, {.strict = strict});
  const std::string id = node.jobs_submit(kind, {""}).get()[0].id;
  for (;;) {
    if (const auto result = node.jobs_result(id, {.timeout = 100ms}).result()) return result->data;
    const std::string problem = node.jobs_get(id).get().error;  // of a failure or a pause
    if (!problem.empty()) throw std::runtime_error(problem);
  }
}

struct Case {
  std::string form;  // actor, strict or lenient
  Strings traits;
};

// Adds each trait alone, and then `count` mixtures.
void add_cases(std::vector<Case>& cases, const std::string& form, const auto& traits, std::mt19937& random,
               size_t count) {
  Strings names;
  for (const auto& trait : traits) names.push_back(trait.first);
  for (const std::string& name : names) cases.push_back({form, {name}});
  for (size_t i = 0; i < count; ++i) {
    std::ranges::shuffle(names, random);
    cases.push_back({form, Strings(names.begin(), names.begin() + (i % 2 == 0 ? 2 : 3))});
  }
}

std::string line_of(const aspen::Node& node, const Case& one, size_t number) {
  const std::string kind = one.form + std::to_string(number);
  std::ostringstream line;
  line << R"({"case":)" << std::quoted(kind) << R"(,"traits":[)" << std::quoted(one.form);
  for (const std::string& trait : one.traits) line << ',' << std::quoted(trait);
  try {
    const std::string result = one.form == "actor"
                                   ? run_actor(node, kind, one.traits)
                                   : run_workflow(node, kind, one.traits, one.form == "strict");
    line << R"(],"result":)" << std::quoted(result);
  } catch (const std::exception& error) {
    const std::string text = error.what();
    line << R"(],"error":)" << std::quoted(text.substr(0, text.find('\n')));
  }
  return line.str() + "}\n";
}

void run_cases(const char* dir, uint64_t seed, size_t count) {
  std::mt19937 random(seed);
  std::vector<Case> cases;
  add_cases(cases, "actor", kFields, random, count / 3);
  for (const char* form : {"strict", "lenient"}) add_cases(cases, form, kParts, random, count / 3);
  const aspen::Node node = aspen::open(dir).get();
  const aspen::Server children =
      node.work("child", [](aspen::Job&) { return "done"; }, {.concurrency = kCasesAtOnce});
  std::atomic<size_t> next = 0;
  std::vector<std::jthread> threads;
  while (threads.size() < kCasesAtOnce) {
    threads.emplace_back([&] {
      for (size_t i = next++; i < cases.size(); i = next++) std::cout << line_of(node, cases[i], i);
    });
  }
}

}  // namespace released
