#include "core/group/kept_file.h"
#include "core/group/program_machine.h"
#include "core/module/access.h"
#include "core/module/disk.h"
#include "core/module/exchange.h"
#include "core/module/peer_table.h"
#include "core/module/tasks.h"
#include "core/module/wiring.h"
#include "core/modules/named_groups/backup.h"
#include "core/modules/named_groups/file_names.h"
#include "core/modules/named_groups/founders.h"
#include "core/modules/named_groups/holder.h"
#include "core/modules/named_groups/kind.h"
#include "core/modules/named_groups/named_groups.h"
#include "core/modules/named_groups/verify.h"

namespace aspen::named_groups {
namespace {

constexpr size_t kJournalSegmentBytes = 1u << 20;
constexpr DurationNs kAnswerTime = 60 * kSecond;
constexpr DurationNs kNoteTime = 2 * kSecond;  // a group that has formed needs no member

class NamedGroupsModule final : public NamedGroups {
 public:
  explicit NamedGroupsModule(const module::Wiring& wiring)
      : context_(wiring.context), node_(wiring.node), mesh_(wiring.get<mesh::Mesh>()) {}

  std::vector<net::Subprotocol> subprotocols() override {
    return {{.id = module::kGroupCall,
             .version_max = Founding::kSince,
             .on_stream = [this](net::Stream& stream) { responder_.accept(stream); }},
            {.id = module::kGroupLink, .on_stream = [this](net::Stream& stream) { accept_link(stream); }}};
  }
  Result<> attach(net::Endpoint* endpoint, const std::string& /*address*/,
                  const std::vector<crypto::TicketPeer>& /*ticket_peers*/) override {
    endpoint_ = endpoint;
    return {};
  }
  rt::Task<Result<>> stop(rt::Cx& /*cx*/) override {
    responder_.stop();
    keepers_.cancel();
    co_return Result<>();
  }
  rt::Task<Result<>> back_up(rt::Cx& cx, module::Backup& backup) override {
    return omit_named_groups(cx, mesh_, backup);
  }
  module::Custodian* custodian() override { return &kind_; }
  module::Counters status() const override {
    const auto open = std::ranges::count_if(holders_, [](const auto& one) { return one.second->holds(); });
    return {{"open", static_cast<uint64_t>(open)}};
  }

  rt::Task<Result<>> open(rt::Cx& cx, std::string name, Bytes key, node::GroupSpec spec,
                          MakeMachine make) override;
  node::Groups* groups_of(uint64_t number) override {
    const auto found = current_.find(number);
    return found != current_.end() ? &found->second->groups() : nullptr;
  }
  rt::Task<Result<>> leave(rt::Cx& cx, uint64_t number) override;
  rt::Task<Result<>> hand_over(rt::Cx& cx) override {
    for (Holder* holder : all()) (void)co_await holder->groups().hand_over(cx);
    co_return Result<>();
  }
  rt::Task<Result<>> close_all(rt::Cx& cx) override {
    for (Holder* holder : all()) (void)co_await holder->groups().close_all(cx);
    co_return Result<>();
  }

 private:
  Holder::Ground ground() { return {context_, node_.platform(), mesh_, endpoint_, calls_, node_}; }
  std::vector<Holder*> all() const;
  Result<> check(const std::string& name, const Bytes& key) const;
  Result<std::unique_ptr<journal::Directory>> open_folder(const std::string& suffix = "");
  rt::Task<Result<>> take_part(rt::Cx& cx, std::string name, GroupKey key, node::GroupSpec spec);
  // Returns when this node may join the group, or true if it is to found it.
  rt::Task<Result<bool>> settle_founder(rt::Cx& cx, std::string name, GroupKey key, bool may_found);
  // Empty if no member answers soon.
  rt::Task<std::optional<Founder>> note(rt::Cx& cx, Founding request);
  Result<Holder*> holder_of(const std::string& name, const GroupKey& key);
  rt::Task<Result<Bytes>> answer(rt::Cx& cx, module::Caller caller, Bytes bytes);
  Polled own_parts() const;
  void accept_link(net::Stream& stream);

  const module::Context context_;
  module::Host& node_;
  mesh::Mesh& mesh_;
  Kind kind_{context_, mesh_};
  net::Endpoint* endpoint_ = nullptr;
  rt::Semaphore calls_{context_.background, kCallsMax, "calls of named groups"};
  module::Responder responder_{
      context_, {2 * kCallsMax, kAnswerTime}, std::bind_front(&NamedGroupsModule::answer, this)};
  module::TaskSet keepers_{context_.background, "the node is closing"};
  // By key too: a stream that proved the key of a group that was left must not reach its successor.
  std::map<Bytes, std::unique_ptr<Holder>> holders_;
  std::map<uint64_t, Holder*> current_;
  std::set<uint64_t> opening_;
  std::unique_ptr<rt::Lane> lane_;  // from the first group on; it finishes before the holders go
};

std::vector<Holder*> NamedGroupsModule::all() const {
  std::vector<Holder*> holders;
  for (const auto& [check, holder] : holders_) holders.push_back(holder.get());
  return holders;
}

Result<> NamedGroupsModule::check(const std::string& name, const Bytes& key) const {
  ASPEN_CHECK(module::check_name("group name", name));
  if (key.size() < kKeyBytesMin || key.size() > kKeyBytesMax) {
    return fail(Code::INVALID_ARGUMENT, "the key of group {} is {} bytes; use {} to {} random ones", name,
                key.size(), kKeyBytesMin, kKeyBytesMax);
  }
  if (!node_.is_member() && node_.options().key_file.empty()) {
    return fail(Code::UNSUPPORTED,
                "a client keeps a group's log beside its key file; connect with `key_file` to open group {}",
                name);
  }
  const uint64_t number = number_of(name);
  if (opening_.contains(number) || (current_.contains(number) && current_.at(number)->groups().find(number)))
    return fail(Code::ALREADY_EXISTS, "group {} is open on this node", name);
  return {};
}

// Also on worker threads.
Result<std::unique_ptr<journal::Directory>> NamedGroupsModule::open_folder(const std::string& suffix) {
  if (node_.is_member()) return context_.disk->open_files(kFolder + suffix);
  return node_.platform().open_folder(node_.options().key_file + ".groups" + suffix, true);
}

rt::Task<Result<>> NamedGroupsModule::open(rt::Cx& cx, std::string name, Bytes key, node::GroupSpec spec,
                                           MakeMachine make) {
  ASPEN_CO_CHECK(check(name, key));
  const uint64_t number = spec.id = number_of(name);
  spec.make = [this, make = std::move(make)](bool anew) -> Result<std::unique_ptr<raft::StateMachine>> {
    ASPEN_TRY(auto states, open_folder());
    return make(std::move(states), anew);
  };
  if (lane_ == nullptr) lane_ = context_.disk->open_lane();
  opening_.insert(number);
  const Result<> opened =
      co_await take_part(cx, name, GroupKey(context_.identity.network, name, key), std::move(spec));
  opening_.erase(number);
  co_return opened;
}

rt::Task<Result<>> NamedGroupsModule::take_part(rt::Cx& cx, std::string name, GroupKey key,
                                                node::GroupSpec spec) {
  const std::string file = key_check_name(spec.id);
  const Bytes own = key.proof(context_.identity.id(), context_.identity.id());
  const auto read = [&]() -> Result<Bytes> {
    ASPEN_TRY(const auto states, open_folder());
    return node::read_kept_file(*states, file);
  };
  const auto write = [&]() -> Result<> {
    ASPEN_TRY(const auto states, open_folder());
    return node::write_kept_file(*states, file, own);
  };
  ASPEN_CO_TRY(const Bytes kept, co_await lane_->run(cx, read));
  if (!kept.empty() && kept != own) {
    co_return fail(Code::PERMISSION_DENIED,
                   "this node's log of group {} was made with another key, identity or network", name);
  }
  ASPEN_CO_CHECK(co_await mesh_.sync(cx));
  if (kept.empty()) {
    ASPEN_CO_TRY(spec.found, co_await settle_founder(cx, name, key, spec.found));
  } else if (spec.found) {  // its last opening may have been cut short
    const std::optional<Founder> founder = co_await note(cx, {key.id()});
    spec.found = founder && founder->lets_found(context_.identity.id());
  }
  ASPEN_CO_TRY(Holder * holder, holder_of(name, key));
  if (kept.empty()) ASPEN_CO_CHECK(co_await lane_->run(cx, write));
  current_[spec.id] = holder;
  node_.modules().get<fitness::Fitness>().add_circle(holder->circle());
  ASPEN_CO_CHECK(co_await holder->groups().open(cx, std::move(spec)));
  // So that a node that opens it next does not found it again. The keeper repeats what fails here.
  if (holder->update_offer()) (void)co_await mesh_.sync(cx);
  (void)co_await note(cx, {key.id(), Founding::Stage::formed});
  co_return Result<>();
}

rt::Task<Result<bool>> NamedGroupsModule::settle_founder(rt::Cx& cx, std::string name, GroupKey key,
                                                         bool may_found) {
  ASPEN_CO_TRY(const bool is_open, co_await Holder::find(cx, ground(), name, key, may_found));
  if (is_open) co_return false;
  ASPEN_CO_TRY(const Founder founder, co_await ask_about_founding(cx, context_, node_, {key.id()}));
  if (founder.lets_found(context_.identity.id())) co_return true;
  const std::string remedy =
      fmt::format("node {} has founded it, so start one of its nodes, or use a new key for a new group",
                  founder.node.short_string());
  ASPEN_CO_CHECK(co_await Holder::find(cx, ground(), name, key, false, remedy));
  co_return false;
}

rt::Task<std::optional<Founder>> NamedGroupsModule::note(rt::Cx& cx, Founding request) {
  std::optional<Founder> founder;
  (void)co_await module::within(cx, kNoteTime, [&](rt::Cx& task) -> rt::Task<Result<>> {
    ASPEN_CO_TRY(founder, co_await ask_about_founding(task, context_, node_, request));
    co_return Result<>();
  });
  co_return founder;
}

Result<Holder*> NamedGroupsModule::holder_of(const std::string& name, const GroupKey& key) {
  const NodeId& self = context_.identity.id();
  const Bytes own = key.proof(self, self);
  if (const auto found = holders_.find(own); found != holders_.end()) return found->second.get();
  if (holders_.size() >= kGroupsMax) {
    return fail(Code::LIMIT_EXCEEDED,
                "this node has opened {} named groups since it started, the limit; restart it to open others",
                kGroupsMax);
  }
  std::string address = context_.peers.own_address();
  if (const std::vector<std::string>& seen = mesh_.peer(self)->record.addresses;
      address.empty() && !seen.empty())
    address = seen.front();
  if (address.empty() && endpoint_ != nullptr)
    return fail(Code::UNAVAILABLE, "no member has told this node its address yet; try again");
  ASPEN_TRY(auto journal, open_folder(journal_suffix(own)));
  ASPEN_TRY(auto logs, node::LogHost::open(node_.platform(), std::move(journal), kJournalSegmentBytes));
  Holder* holder =
      (holders_[own] = std::make_unique<Holder>(ground(), name, key, std::move(logs), address)).get();
  keepers_.spawn("named group", [this, holder](rt::Cx& cx) { return holder->keep(cx, *lane_); });
  return holder;
}

rt::Task<Result<>> NamedGroupsModule::leave(rt::Cx& cx, uint64_t number) {
  const auto erase = [this, number]() -> Result<> {
    ASPEN_TRY(const auto states, open_folder());
    ASPEN_CHECK(node::ProgramMachine::erase(*states, number));
    return node::write_kept_file(*states, key_check_name(number), {});
  };
  if (opening_.contains(number)) co_return fail(Code::UNAVAILABLE, "the group is being opened");
  Holder* holder = current_.at(number);
  const bool is_last =
      holder->holds() && holder->groups().find(number)->driver().core().config().members.size() == 1;
  ASPEN_CO_CHECK(co_await holder->groups().leave(cx, number, erase));
  if (is_last) (void)co_await note(cx, {holder->key().id(), Founding::Stage::ended});
  co_return holder->update_offer();
}

Polled NamedGroupsModule::own_parts() const {
  Polled own;
  for (const auto& [number, holder] : current_) {
    if (!holder->holds()) continue;
    std::ranges::move(replicas::parts_of(holder->groups()), std::back_inserter(own.parts));
    if (const auto fault = replicas::fault_of(*holder->groups().find(number))) own.faults.push_back(*fault);
  }
  return own;
}

rt::Task<Result<Bytes>> NamedGroupsModule::answer(rt::Cx& cx, module::Caller caller, Bytes bytes) {
  if (bytes == codec::encode(Poll{})) {
    if (!caller.ticket.is_member())
      co_return fail(Code::PERMISSION_DENIED, "only a member polls named groups");
    co_return codec::encode(own_parts());
  }
  if (const Result<Founding> founding = codec::decode<Founding>(bytes, "founding");
      founding && node_.is_member()) {
    ASPEN_CO_TRY(const Founder founder, co_await serve_founding(cx, *context_.store, caller.node, *founding));
    co_return codec::encode(founder);
  }
  ASPEN_CO_TRY(Call call, codec::decode<Call>(bytes, "call about a named group"));
  const auto found = current_.find(call.group);
  if (found == current_.end()) co_return codec::encode(Answer{});
  ASPEN_CO_TRY(const Answer reply, co_await found->second->answer(cx, caller.node, std::move(call)));
  co_return codec::encode(reply);
}

void NamedGroupsModule::accept_link(net::Stream& stream) {
  stream.on_frame([this, &stream](const Bytes& frame) {
    const Result<Link> link = codec::decode<Link>(frame, "link of a named group");
    if (!link) return stream.reset(Code::PROTOCOL, link.error().message);
    const auto found = current_.find(link->group);
    if (found == current_.end()) return stream.reset(Code::NOT_FOUND, "the group is not open here");
    found->second->accept(stream, *link);
  });
}

constexpr module::Metric kMetrics[] = {
    {"named_groups_open", "Programs' groups that this node has open by name and key."},
};

module::Made make_module(const module::Wiring& wiring) {
  return std::make_unique<NamedGroupsModule>(wiring);
}

}  // namespace

extern constexpr module::Descriptor kModule{.name = "named_groups",
                                            .needs = "fitness mesh",
                                            .make = make_module,
                                            .metrics = kMetrics,
                                            .verifier = make_named_group_verifier};

}  // namespace aspen::named_groups
