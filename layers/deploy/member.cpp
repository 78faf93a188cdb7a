#include "layers/deploy/member.hpp"

#include <fcntl.h>
#include <sys/file.h>

#include <set>
#include <sstream>

#include "layers/deploy/program.hpp"
#include "layers/support/text.hpp"

namespace deploy {
namespace {

constexpr std::chrono::seconds kAskTime(5);

// Removes an option and its value, and returns that.
std::string take_option(aspen::Strings& words, const std::string& name) {
  std::string value;
  for (auto word = words.begin(); word != words.end();) {
    const bool joined = word->starts_with(name + "="), apart = *word == name && word + 1 != words.end();
    if (joined || apart) value = joined ? word->substr(name.size() + 1) : word[1];
    word = joined || apart ? words.erase(word, word + (apart ? 2 : 1)) : word + 1;
  }
  return value;
}

// Blobs are named by their content and verified when read, and one may have no other copy.
bool stays_in_place(const std::string& name) {
  return name == "blobs" || name == "lock" || name == "lost+found" || name.starts_with("reverted-");
}

}  // namespace

void hold_upgrade(const aspen::Node& node) {
  try {
    node.upgrade_hold({.timeout = kAskTime}).get();
  } catch (const aspen::Error& error) {
    if (error.code != aspen::Code::kUnsupported && error.code != aspen::Code::kPermissionDenied) throw;
    log_line(std::string("cannot hold the upgrade: ") + error.what());
  }
}

Member::Member(aspen::Strings options, const StateDirectory& state)
    : state_(state), installed_(fs::read_symlink("/proc/self/exe")), options_(std::move(options)) {
  config_ = take_option(options_, "--config");
  if (const char* variable = std::getenv("ASPEN_CONFIG"); config_.empty() && variable != nullptr)
    config_ = variable;
  if (!config_.empty()) options_.insert(options_.end(), {"--config", config_});
  const Json settings = check(kInstalled, {});
  for (const Json& row : settings) {
    const std::string name = row.at("setting"), value = row.at("value");
    if (name == "dir") directory_ = fs::weakly_canonical(fs::absolute(value));
    if (name == "ticket_file") ticket_file_ = fs::absolute(value);
    if (name == "secret_file") has_secret_ = true;
    if (name == "peer" && row.at("source") != "command line") other_peers_ = value;
    if (name == "restore_from")
      throw aspen::UsageError("restore with `aspen node` first, then launch without --restore-from");
  }
  for (const fs::path& inner : {state.path(), ticket_file_}) {
    if (!inner.empty() && !inner.lexically_relative(directory_).string().starts_with(".."))
      throw aspen::UsageError(inner.string() + " must be outside the member's --dir");
  }
  if (!ticket_file_.empty()) return;
  ticket_file_ = state.path() / "ticket";
  options_.insert(options_.end(), {"--ticket-file", ticket_file_});
}

fs::path Member::program_of(const std::string& digest) const {
  return digest == kInstalled ? installed_ : state_.folder_of(digest) / "bin/aspen";
}

Json Member::check(const std::string& digest, const layers::RunOptions& options) const {
  if (layers::find_program(program_of(digest)).empty())
    throw aspen::UsageError("the release has no program bin/aspen");
  layers::Spawn spawn{.arguments = {program_of(digest), "node", "--check", "-o", "json"}, .own_group = true};
  spawn.arguments.insert(spawn.arguments.end(), options_.begin(), options_.end());
  const layers::Finished done = layers::run(spawn, options);
  const Json reply = Json::parse(done.output, nullptr, false);
  if (done.status == 0 && reply.contains("settings")) return reply.at("settings");
  const Json error = Json::parse(done.errors, nullptr, false);
  const Json::json_pointer message("/error/message");
  throw aspen::UsageError(
      "`aspen node --check` failed" +
      last_words(error.contains(message) ? error.at(message).get<std::string>() : done.errors));
}

layers::Spawn Member::spawn() const {
  layers::Spawn spawn{.arguments = {program_of(state_.memory().running), "node"}};
  spawn.arguments.insert(spawn.arguments.end(), options_.begin(), options_.end());
  if (state_.memory().way_back.rejoining) has_secret_ ? add_peers(spawn) : add_rejoin_options(spawn);
  return spawn;
}

// A secret excludes a ticket, and the member must go on answering the nodes that have only the secret. Its
// settings may list no other member, so it also gets some from its ticket.
void Member::add_peers(layers::Spawn& spawn) const {
  constexpr size_t kAddedMax = 5;
  aspen::Strings& words = spawn.arguments;
  take_option(words, "--timeout");
  words.insert(words.end(), {"--timeout", "24h"});
  if (!other_peers_.empty()) words.push_back("--peer=" + other_peers_);
  const Json peers = layers::parse_json(aspen::ticket_inspect(ticket()).get()).at("peers");
  size_t added = 0;
  for (const Json& peer : peers) {
    const auto address = peer.at("address").get<std::string>();
    const bool is_url = address.find("://") != std::string::npos;
    if (!is_url && added++ < kAddedMax) words.push_back("--peer=" + address);
  }
}

// `bootstrap` excludes `join`, wherever it is set.
void Member::add_rejoin_options(layers::Spawn& spawn) const {
  aspen::Strings& words = spawn.arguments;
  std::erase_if(words, [](const std::string& word) { return word.starts_with("--bootstrap"); });
  spawn.environment["ASPEN_BOOTSTRAP"] = std::nullopt;
  for (const char* name : {"--join", "--timeout", "--config"}) take_option(words, name);
  words.insert(words.end(), {"--join", "@" + ticket_file_.string(), "--timeout", "24h"});
  if (config_.empty()) return;
  std::istringstream lines(layers::decode_text_file(layers::read_file(config_)));
  std::string kept;
  for (std::string line; std::getline(lines, line);) {
    if (line.find("bootstrap") != line.find_first_not_of(" \t\"'")) kept += line + "\n";
  }
  replace_file(state_.path() / "rejoin.toml", kept);
  words.insert(words.end(), {"--config", state_.path() / "rejoin.toml"});
}

std::string Member::ticket() const {
  return state_.memory().node_id.empty() ? "" : layers::read_file(ticket_file_);
}

Member::Standing Member::standing(const aspen::Node& node) const {
  const Json status = layers::parse_json(node.status({.timeout = kAskTime}).get());
  const auto version = layers::field<uint64_t>(status, "cluster_version", 0);
  Standing found{.cluster_version = version, .supported_version = version};
  for (const Json& member : status.at("members")) {
    if (member.at("node_id") == state_.memory().node_id) {
      found.supported_version = layers::field<uint64_t>(member, "version", version);
      continue;
    }
    if (member.at("role") == "voter") ++found.other_voters;
    if (member.at("reachable") != true) found.unreachable = member.at("node_id");
  }
  return found;
}

std::optional<std::string> Member::obstacle_to_stopping(const aspen::Node& node) const {
  if (standing(node).other_voters < 2) return std::nullopt;  // the rollout has --allow-downtime
  const auto found = node.member_check(state_.memory().node_id, {.timeout = kAskTime}).result();
  // With members of an older release, health alone decides.
  if (!found && found.error().code == aspen::Code::kUnsupported) return std::nullopt;
  return found.value().obstacles.empty() ? "" : found.value().obstacles.front();
}

std::string Member::obstacle_to_rejoining(const aspen::Node& node, bool& lasting) const {
  const std::string& self = state_.memory().node_id;
  node.health_ready({.timeout = kAskTime})
      .get();  // the others have a quorum, and so every acknowledged write
  const Standing now = standing(node);
  if (!now.unreachable.empty()) return "the member " + now.unreachable.substr(0, 8) + " is down too";
  if (now.other_voters < 2) return kTooFewVoters;
  const aspen::MemberClearance found = node.member_check(self, {.timeout = kAskTime, .empty = true}).get();
  lasting = found.lasting;
  return found.obstacles.empty() ? "" : found.obstacles.front();
}

std::string Member::fingerprint() const {
  std::set<std::string> files;
  std::error_code absent;
  for (fs::recursive_directory_iterator each(directory_, absent), end; each != end; ++each) {
    if (each.depth() == 0 && stays_in_place(each->path().filename())) {
      each.disable_recursion_pending();
    } else if (each->is_regular_file()) {
      files.insert(each->path().string() + " " + std::to_string(each->file_size()) + " " +
                   std::to_string(each->last_write_time().time_since_epoch().count()) + "\n");
    }
  }
  Sha256 hash;
  for (const std::string& file : files) hash.add(file);
  return hash.finish();
}

void Member::save_identity() const {
  if (fs::exists(directory_ / "node")) replace_file(saved_identity(), layers::read_file(directory_ / "node"));
}

fs::path Member::set_aside(const std::string& folder) const {
  const layers::Fd lock = open_file(directory_ / "lock", O_RDWR | O_CREAT);
  if (flock(lock.get(), LOCK_EX | LOCK_NB) != 0)
    throw aspen::Error(aspen::Code::kInUse, "another process uses " + directory_.string());
  const fs::path aside = directory_ / folder;
  fs::create_directory(aside);
  for (const fs::path& each : std::vector<fs::path>(fs::directory_iterator(directory_), {})) {
    const std::string name = each.filename();
    if (name == "node") {
      fs::copy_file(each, aside / name, fs::copy_options::skip_existing);
    } else if (!stays_in_place(name)) {
      fs::rename(each, aside / name);
    }
  }
  sync_directory(aside);
  if (fs::exists(saved_identity())) replace_file(directory_ / "node", layers::read_file(saved_identity()));
  sync_directory(directory_);
  return aside;
}

}  // namespace deploy
