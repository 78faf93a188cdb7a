// The C++ worker of random_workflows.py and random_failures.py. Arguments: TICKET KIND.
#include <aspen.hpp>
#include <iostream>
#include <nlohmann/json.hpp>

namespace {

using Json = nlohmann::json;
using Handles = std::vector<aspen::Workflow::Handle>;
using std::chrono::milliseconds;

aspen::Body encode(const Json& value) {
  return aspen::json(value.dump());
}

Json decode(const aspen::Body& body) {
  return Json::parse(body.data);
}

void print(const std::string& line) {
  static std::mutex mutex;
  const std::lock_guard lock(mutex);
  std::cout << line + '\n' << std::flush;
}

void print_effect(const std::string& job, const std::string& label) {
  const aspen::CurrentStep& step = aspen::current_step();
  print("effect " + job + ' ' + label + ' ' + step.key + ' ' + std::to_string(step.attempt));
}

auto work(const std::string& job, const std::string& label, int duration_ms) {
  return [=] {
    print_effect(job, label);
    std::this_thread::sleep_for(milliseconds(duration_ms));
    return encode(label);
  };
}

Json step(aspen::Workflow& flow, const std::string& label, int duration_ms = 0) {
  return decode(flow.step("s", work(flow.id, label, duration_ms)));
}

Json failing(aspen::Workflow& flow, const std::string& label, uint32_t failures, bool has_policy) {
  const auto run = [&] {
    print_effect(flow.id, label);
    if (aspen::current_step().attempt <= failures) throw std::runtime_error("flaky");
    return encode(label);
  };
  return decode(has_policy ? flow.step("s", {.attempts_max = 2, .backoff = milliseconds(1)}, run)
                           : flow.step("s", run));
}

Json flaky(aspen::Workflow& flow, const std::string& label, uint32_t failures) {
  try {
    return failing(flow, label, failures, true);
  } catch (const aspen::StepError&) {
    return "failed";
  }
}

Json evaluate(aspen::Workflow& flow, const Json& node);

Json undone(aspen::Workflow& flow, const std::string& label) {
  const auto run = [&] {
    print_effect(flow.id, label);
    return encode(label);
  };
  return decode(
      flow.step("s", run, [&flow, label](const aspen::Body&) { print_effect(flow.id, "undo-" + label); }));
}

Json try_except(aspen::Workflow& flow, const Json& node) {
  std::exception_ptr caught;
  try {
    return evaluate(flow, node.at(1));
  } catch (const aspen::StepError&) {
    caught = std::current_exception();
  } catch (const aspen::Error& error) {
    if (error.code != aspen::Code::kRemoteError) throw;
    caught = std::current_exception();
  }
  const Json value = evaluate(flow, node.at(2));
  if (node.at(3).get<bool>()) std::rethrow_exception(caught);
  return Json::array({"caught", value});
}

Json try_finally(aspen::Workflow& flow, const Json& node) {
  Json value;
  try {
    value = try_except(flow, node);
  } catch (...) {
    evaluate(flow, node.at(4));
    throw;
  }
  evaluate(flow, node.at(4));
  return value;
}

Json drain(aspen::Workflow& flow, bool closes) {
  if (closes) flow.close_signals();
  Json late = Json::array();
  try {
    for (;;) late.push_back(decode(flow.wait("late", milliseconds(-1))));
  } catch (const aspen::Error& error) {
    if (error.code != aspen::Code::kDeadlineExceeded) throw;
  }
  return late;
}

Json bug() {
  const char* release = std::getenv("RELEASE");
  if (release != nullptr && std::string_view(release) == "broken") throw std::out_of_range("region");
  return nullptr;
}

Handles spawn_from(aspen::Workflow& flow, const Json& node, size_t first) {
  Handles branches;
  for (size_t i = first; i < node.size(); ++i) {
    branches.push_back(
        flow.spawn([part = node[i]](aspen::Workflow& branch) { return encode(evaluate(branch, part)); }));
  }
  return branches;
}

Json race(aspen::Workflow& flow, const std::string& label, Handles branches) {
  std::vector<aspen::Workflow::Choice> choices;
  for (const auto& branch : branches) choices.push_back({std::to_string(choices.size()), branch});
  const auto [index, value] = flow.select(choices);
  for (auto& branch : branches) branch.detach();
  step(flow, label + '=' + index);
  return Json::array({std::stoi(index), decode(value)});
}

Json signal_or_timer(aspen::Workflow& flow, const std::string& label, milliseconds timeout) {
  std::string name = flow.select({{"signal", flow.signal_of(label)}, {"timer", flow.timer(timeout)}}).name;
  step(flow, label + '=' + name);
  return name;
}

Json handled(aspen::Workflow& flow, const std::string& label, size_t count) {
  const auto items = std::make_shared<Json>(Json::array());
  const auto handle = [&flow, label, items](const aspen::Body& item) {
    step(flow, label + '#' + item.data, 1);
    items->push_back(decode(item));
    return encode(items->size());
  };
  flow.on(label, handle).detach();
  flow.condition([&] { return items->size() >= count; });
  return *items;
}

Json remind(aspen::Workflow& flow, const std::string& label, int duration_ms) {
  const auto slow = flow.step_of("s", work(flow.id, label, duration_ms));
  const std::string first = flow.select({{"step", slow}, {"timer", flow.timer(milliseconds(1))}}).name;
  step(flow, label + '=' + first);
  return decode(slow.result());
}

Json faulty(aspen::Workflow& flow, const std::string& label, bool is_awaited) {
  const auto branch = flow.spawn([label](aspen::Workflow&) { throw std::out_of_range(label); });
  step(flow, label);
  try {
    if (is_awaited) branch.result();
  } catch (const std::out_of_range& error) {
    return error.what();
  }
  return label;
}

Json evaluate(aspen::Workflow& flow, const Json& node) {
  const std::string kind = node.at(0);
  if (kind == "step") return step(flow, node.at(1), node.at(2));
  if (kind == "flaky") return flaky(flow, node.at(1), node.at(2));
  if (kind == "fails" || kind == "bare") return failing(flow, node.at(1), node.at(2), kind == "fails");
  if (kind == "undo") return undone(flow, node.at(1));
  if (kind == "try") return try_finally(flow, node);
  if (kind == "drain") return drain(flow, node.at(1));
  if (kind == "bug") return bug();
  if (kind == "child") return decode(flow.child("echo", encode(node.at(1))));
  if (kind == "signal") return decode(flow.wait(node.at(1).get<std::string>()));
  if (kind == "call")
    return decode(flow.actor_call("ledger", flow.id, "add", Json::array({node.at(1)}).dump()));
  if (kind == "race") return race(flow, node.at(1), spawn_from(flow, node, 2));
  if (kind == "select") return signal_or_timer(flow, node.at(1), milliseconds(node.at(2).get<int>()));
  if (kind == "handler") return handled(flow, node.at(1), node.at(2));
  if (kind == "remind") return remind(flow, node.at(1), node.at(2));
  if (kind == "until") return flow.condition([] { return false; }, milliseconds(node.at(1).get<int>()));
  if (kind == "faulty") return faulty(flow, node.at(1), node.at(2));
  if (kind == "sleep") {
    flow.sleep(milliseconds(node.at(1).get<int>()));
    return "slept";
  }
  Json values = Json::array();
  if (kind == "seq") {
    for (size_t i = 1; i < node.size(); ++i) values.push_back(evaluate(flow, node[i]));
  } else if (kind == "all") {
    for (const auto& branch : spawn_from(flow, node, 1)) values.push_back(decode(branch.result()));
  } else {
    throw aspen::PermanentError("unknown node " + kind);
  }
  return values;
}

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  const aspen::Node node = aspen::connect(argv[1]).get();
  const aspen::Server worker = node.workflow(
      argv[2], [](aspen::Workflow& flow) { return encode(evaluate(flow, Json::parse(flow.payload))); },
      {.concurrency = 32, .lease = std::chrono::seconds(2), .strict = true});
  std::cin.tie(nullptr);  // reading must not flush while a step prints
  print("ready");
  for (std::string line; std::getline(std::cin, line);) {
  }
}
