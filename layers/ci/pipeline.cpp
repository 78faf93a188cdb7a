#include "layers/ci/pipeline.hpp"

#include <fnmatch.h>

#include <set>

#include "layers/ci/artifact_paths.hpp"

namespace ci {
namespace {

constexpr size_t kStepsMax = 128;
constexpr size_t kListItemsMax = 128;
constexpr size_t kTextBytesMax = 64 << 10;
constexpr uint64_t kRetriesMax = 10;

// Where the string or word that starts at `at` ends.
size_t token_end(string_view text, size_t at) {
  if (text[at] != '"') {
    while (at < text.size() && (is_name(text.substr(at, 1), "", 1) || text[at] == '-')) ++at;
    return at;
  }
  for (++at; at < text.size() && text[at] != '"'; ++at) at += text[at] == '\\' ? 1 : 0;
  return std::min(at + 1, text.size());
}

// The line of the field at `path`, or of its nearest ancestor that is written out. Nickel can compute fields
// and write them at any depth, so there this is the first place where the names follow one another.
size_t line_of(const PipelineFile& file, const Strings& path) {
  const string_view text = file.text;
  const bool nickel = file.name.ends_with(".ncl");
  size_t found_at = 0, matched = 0, depth = 0;
  for (size_t at = 0; at < text.size() && matched < path.size();) {
    if (text[at] == '#') at = std::min(text.find('\n', at), text.size() - 1);
    if (text[at] == '{') ++depth;
    if (text[at] == '}') --depth;
    const size_t end = token_end(text, at), next = text.find_first_not_of(" \t\r\n", end);
    const string_view token = text.substr(at, end - at);
    const bool is_key = end > at && next != text.npos && string_view(":=.|").find(text[next]) != text.npos;
    if (is_key && (nickel || depth == matched + 1) &&
        (token == path[matched] || token == '"' + path[matched] + '"')) {
      found_at = at;
      ++matched;
    }
    at = std::max(end, at + 1);
  }
  return 1 + static_cast<size_t>(std::ranges::count(text.substr(0, found_at), '\n'));
}

// A value of the document, which knows its place.
struct Field {
  const Json& value;
  const PipelineFile& file;
  Strings path;

  [[noreturn]] void refuse(const string& problem) const {
    string place;
    for (const string& part : path) place += (place.empty() ? "" : ".") + layers::display(part, 70);
    throw PipelineError(file.name + ":" + std::to_string(line_of(file, path)) + ": " +
                        (place.empty() ? "the pipeline" : place) + ": " + problem);
  }
  Field operator[](const string& name) const {
    Field child{value.contains(name) ? value.at(name) : value, file, path};
    child.path.push_back(name);
    return child;
  }
  Strings names(size_t count_max = kListItemsMax) const {
    if (!value.is_object()) refuse("must be a record of names and values");
    if (value.size() > count_max) refuse("has more than " + std::to_string(count_max) + " entries");
    Strings all;
    for (const auto& item : value.items()) all.push_back(item.key());
    return all;
  }
  string text() const {
    if (!value.is_string()) refuse("must be a string");
    string result = value;
    if (result.size() > kTextBytesMax) refuse("is longer than 64 KiB");
    if (result.find('\0') != result.npos) refuse("contains a NUL character");
    return result;
  }
  bool flag() const {
    if (!value.is_boolean()) refuse("must be true or false");
    return value;
  }
  Strings texts(bool (*valid)(string_view), const string& rule) const {
    if (!value.is_array()) refuse("must be a list of strings");
    if (value.size() > kListItemsMax) refuse("has more than 128 entries");
    Strings all;
    for (const Json& item : value) {
      if (!item.is_string()) refuse("must be a list of strings");
      const string one = Field{item, file, path}.text();
      if (!valid(one)) refuse(backquoted(one) + " must be " + rule);
      if (std::ranges::count(all, one) != 0) refuse("has " + backquoted(one) + " twice");
      all.push_back(one);
    }
    return all;
  }
};

constexpr const char* kNameRule = "a name of up to 64 letters, digits and . _ -";
constexpr const char* kVariableRule = "a variable's name, of letters, digits and _";

bool is_step_name(string_view text) {
  return is_name(text, ".-", 64);
}

bool is_variable(string_view text) {
  return is_name(text, "", 128) && std::isdigit(static_cast<unsigned char>(text[0])) == 0;
}

Duration timeout_of(const Field& field) {
  Duration timeout{};
  try {
    if (field.value.is_string()) timeout = layers::parse_duration(field.text());
  } catch (const aspen::UsageError& error) {
    field.refuse(error.what());
  }
  if (timeout <= 0s || timeout > 24h) field.refuse("must be a time such as \"90s\" or \"10m\", up to 24h");
  return timeout;
}

void read_setting(const string& name, const Field& field, Step& step) {
  if (name == "run") {
    step.run = field.text();
  } else if (name == "flake") {
    step.flake = field.text();
    const string folder = step.flake.substr(0, step.flake.find('#'));
    if (folder != "." && !(folder.starts_with("./") && is_inner_path(folder.substr(2))))
      field.refuse("must be in the checkout, such as \".#default\" or \"./app#tests\"");
  } else if (name == "executor") {
    step.executor = field.text();
    if (step.executor != "shell" && step.executor != "nix" && step.executor != "vm")
      field.refuse("must be shell, nix or vm");
  } else if (name == "stage") {
    step.stage = field.text();
  } else if (name == "needs") {
    step.needs = field.texts(is_step_name, kNameRule);
  } else if (name == "refs") {
    step.refs = field.texts([](string_view text) { return text.starts_with("refs/"); },
                            "a full ref, such as refs/heads/main or refs/tags/*");
    if (step.refs.empty()) field.refuse("is empty; leave it out to run the step for all refs");
  } else if (name == "secrets") {
    step.secrets = field.texts(is_variable, kVariableRule);
  } else if (name == "artifacts") {
    step.artifacts = field.texts(
        is_artifact_pattern,
        "a path in the checkout, such as out/app.tar or dist/*.whl, without variables, braces or !");
  } else if (name == "env") {
    for (const string& variable : field.names()) {
      if (!is_variable(variable)) field[variable].refuse(string("must be ") + kVariableRule);
      step.env[variable] = field[variable].text();
    }
  } else if (name == "retries") {
    if (!field.value.is_number_unsigned() || field.value.get<uint64_t>() > kRetriesMax)
      field.refuse("must be a whole number from 0 to 10");
    step.retries = field.value;
  } else if (name == "timeout") {
    step.timeout = timeout_of(field);
  } else if (name == "network") {
    step.network = field.flag();
  } else if (name == "history") {
    step.history = field.flag();
  } else {
    field.refuse(
        "is unknown; a step has run, flake, executor, stage, needs, refs, retries, timeout, env, secrets, "
        "network, history and artifacts");
  }
}

Step read_step(const string& name, const Field& field, const Strings& stages) {
  if (!is_step_name(name)) field.refuse(string("must be ") + kNameRule);
  Step step;
  step.name = name;
  for (const string& setting : field.names()) read_setting(setting, field[setting], step);
  if (step.executor == "nix") {
    for (const char* setting : {"run", "env", "secrets", "history"}) {
      if (field.value.contains(setting)) field[setting].refuse("does not apply to nix, which builds `flake`");
    }
    if (step.flake.empty()) step.flake = ".";
  } else {
    if (!step.flake.empty()) field["flake"].refuse("needs the executor nix");
    if (step.run.empty()) field.refuse("needs `run`, its script");
  }
  if (step.executor == "vm" && step.network) field["network"].refuse("a virtual machine has no network");
  if ((!stages.empty() || !step.stage.empty()) && std::ranges::count(stages, step.stage) == 0)
    field["stage"].refuse("must be one of the pipeline's `stages`");
  return step;
}

std::vector<Step> in_order(std::vector<Step> rest, const Field& field) {
  std::vector<Step> ordered;
  std::set<string> placed;
  const auto unplaced = [&](const Step& step) {
    for (const Strings* list : {&step.needs, &step.earlier}) {
      for (const string& name : *list) {
        if (!placed.contains(name)) return name;
      }
    }
    return string();
  };
  while (!rest.empty()) {
    auto next = std::ranges::find_if(rest, [&](const Step& step) { return unplaced(step).empty(); });
    if (next == rest.end()) {
      next = rest.begin();  // it may only wait for a cycle, so follow the edges into one
      for (size_t i = 0; i < rest.size() || next->needs.empty(); ++i)
        next = std::ranges::find(rest, unplaced(*next), &Step::name);
      field[next->name]["needs"].refuse("the step waits for itself, through " + backquoted(unplaced(*next)));
    }
    placed.insert(next->name);
    ordered.push_back(std::move(*next));
    rest.erase(next);
  }
  return ordered;
}

}  // namespace

bool is_inner_path(string_view path) {
  const string closed = "/" + string(path) + "/";
  return path.size() <= 255 && layers::is_utf8(path) && path.find('\0') == path.npos &&
         std::ranges::none_of(std::array{"//", "/./", "/../"},
                              [&](const char* part) { return closed.find(part) != closed.npos; });
}

bool ref_matches(const Strings& patterns, const string& ref) {
  return std::ranges::any_of(patterns,
                             [&](const string& one) { return fnmatch(one.c_str(), ref.c_str(), 0) == 0; });
}

Json parse_json_pipeline(const PipelineFile& file) {
  try {
    return layers::parse_json(file.text);
  } catch (const aspen::BadRequest& error) {
    const string problem = error.what();
    const size_t at = problem.find("line ");
    const int64_t line = at == problem.npos ? 1 : std::strtol(problem.c_str() + at + 5, nullptr, 10);
    throw PipelineError(file.name + ":" + std::to_string(std::max<int64_t>(line, 1)) + ": " + problem);
  }
}

std::vector<Step> steps_of(const Json& document, const PipelineFile& file) {
  const Field root{document, file, {}};
  for (const string& name : root.names()) {
    if (name != "stages" && name != "steps" && name != "ordered" && name != "submodules")
      root[name].refuse("is unknown; a pipeline has steps, stages, ordered and submodules");
  }
  if (document.contains("submodules") && document.at("submodules") != false)
    root["submodules"].refuse("must be false, because CI cannot check out submodules");
  if (!document.contains("steps")) root.refuse("needs `steps`");
  const Strings stages =
      document.contains("stages") ? root["stages"].texts(is_step_name, kNameRule) : Strings();
  const Field field = root["steps"];
  std::vector<Step> steps;
  for (const string& name : field.names(kStepsMax)) steps.push_back(read_step(name, field[name], stages));
  if (steps.empty()) field.refuse("is empty");
  for (Step& step : steps) {
    step.ordered = document.contains("ordered") && root["ordered"].flag();
    for (const string& name : step.needs) {
      if (!field.value.contains(name))
        field[step.name]["needs"].refuse("there is no step " + backquoted(name));
    }
    for (const Step& other : steps) {
      if (std::ranges::find(stages, other.stage) < std::ranges::find(stages, step.stage))
        step.earlier.push_back(other.name);
    }
  }
  return in_order(std::move(steps), field);
}

std::vector<Step> steps_for(std::vector<Step> steps, const string& ref) {
  std::vector<Step> chosen;
  std::set<string> names;
  for (Step& step : steps) {
    if (!step.refs.empty() && !ref_matches(step.refs, ref)) continue;
    if (!std::ranges::all_of(step.needs, [&](const string& name) { return names.contains(name); })) continue;
    for (const string& name : step.earlier) {
      if (names.contains(name) && std::ranges::count(step.needs, name) == 0) step.needs.push_back(name);
    }
    names.insert(step.name);
    chosen.push_back(std::move(step));
  }
  return chosen;
}

}  // namespace ci
