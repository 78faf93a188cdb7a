// The part of Gossip that passes changes on: whom a node tells, and whom it asks to tell it.
#include "core/base/buggify.h"
#include "core/modules/mesh/gossip.h"

namespace aspen::mesh {
namespace {

// Most such nodes are commands that make one call. A search finds them all the same, because it syncs first.
bool offers_nothing(const Record& record) {
  return record.tags.empty() && !record.reach.relay &&
         std::ranges::all_of(record.offers, [](const Offer& one) { return one.kind == OfferKind::process; });
}

}  // namespace

void Gossip::set_members(std::vector<NodeId> members) {
  std::ranges::sort(members);
  members.erase(std::ranges::unique(members).begin(), members.end());
  members_ = std::move(members);
}

// Each node begins with another one, which spreads the nodes over the members.
std::vector<NodeId> Gossip::preferred_members() const {
  std::vector<NodeId> nodes = members_;
  const auto homes = static_cast<ptrdiff_t>(std::min(nodes.size(), kHomesMax));
  if (homes > 0)
    std::rotate(nodes.begin(), nodes.begin() + (self().key.back() % homes), nodes.begin() + homes);
  return nodes;
}

bool Gossip::is_served() const {
  if (!is_large() || !home_ || now_ < hub_until_ || link_of_(*home_).version < kHomeVersion) return false;
  const auto known = contacts_.find(*home_);
  return known != contacts_.end() && known->second.heard_at >= home_since_;
}

// Under overload, members get and give only the news that nobody else would.
bool Gossip::spares(const NodeId& node) const {
  return is_large() && health_.late() && now_ >= hub_until_ && is_member(node);
}

uint64_t Gossip::ping_flags(const NodeId& node) const {
  if (node == home_) return Ping::kToHome;
  return is_served() || spares(node) ? Ping::kWantsNoNews : 0;
}

void Gossip::note_listener(const NodeId& node, const Ping& message) {
  const bool listens = (message.id & Ping::kWantsNoNews) == 0;
  const TimeNs before = std::exchange(contact(node).listens_until, listens ? now_ + kContactTime : 0);
  if (listens && before <= now_ && is_large()) {
    catch_up({node});
    doubt_home();
  }
  if ((message.id & Ping::kToHome) != 0) hub_until_ = now_ + kContactTime;
}

std::optional<NodeId> Gossip::choose_home() const {
  // Under overload, a silent home is probably only slow.
  if (health_.strained() && home_ && catalog_.is_alive(*home_) && link_of_(*home_).reachable()) return home_;
  for (const NodeId& member : preferred_members()) {
    if (catalog_.is_alive(member) && link_of_(member).answering()) return member;
  }
  return {};
}

void Gossip::keep_home() {
  const std::optional<NodeId> former = std::exchange(home_, choose_home());
  if (former != home_) {
    ping_home_at_ = now_;
    const bool still_there = former && catalog_.is_alive(*former) && link_of_(*former).answering();
    if (still_there) {
      ping(*former);
    } else {
      home_since_ = now_;
      if (former) eager_until_ = now_ + kExchangeTime;
    }
  }
  const auto is_silent = [this](const NodeId& member) {
    const Link link = link_of_(member);
    return link.open() && !link.answering();
  };
  if (was_served_ && std::ranges::any_of(members_, is_silent)) doubt_home();
  if (!is_member_ && ping_home_at_ != 0 && !(home_ && link_of_(*home_).answering()) &&
      std::ranges::any_of(members_, std::bind_front(&Catalog::is_live, &catalog_)))
    health_.members_are_silent(catalog_.live_count());
  if (home_ && now_ >= ping_home_at_) {
    ping_home_at_ = now_ + kHomePingPeriod;
    if (!probe(*home_)) ping(*home_);
  }
  if (!std::exchange(was_served_, is_served()) || was_served_) return;
  for (const NodeId& node : neighbours()) {
    if (link_of_(node).reachable() || !health_.strained()) ping(node);
  }
  catch_up(audience(true));
}

// There is a sign that news no longer comes.
void Gossip::doubt_home() {
  if (home_ && now_ - contact(*home_).heard_at >= health_.stretch(kRepairPeriod)) probe(*home_);
}

// News is lost between the loss of a home and the moment when that is noticed.
void Gossip::catch_up(const std::set<NodeId>& nodes) {
  std::vector<Status> news;
  for (const auto& [node, time] : recent_news_) news.push_back({node});
  tell(nodes, news, 0);
}

// `session` is the one that the node had before, if it was known.
void Gossip::note_change(const NodeId& from, const Peer& peer, std::optional<uint64_t> session) {
  sources_[peer.id()] = {from, catalog_.status(peer.id())};
  if (!session && is_large() && offers_nothing(peer.record)) visitors_.try_emplace(peer.id(), now_);
  if (!session || session == peer.record.session || !is_member(peer.id())) return;
  member_restarted_ = true;
  if (peer.id() == home_) ping_home_at_ = now_;
}

std::vector<Status> Gossip::take_news() {
  std::vector<Status> news;
  for (const NodeId& node : catalog_.take_news()) {
    if (visitors_.contains(node) && offers_nothing(catalog_.find(node)->record)) continue;
    visitors_.erase(node);
    news.push_back({node});
    recent_news_[node] = now_;
    if (recent_news_.size() > kRecentNewsMax)
      recent_news_.erase(
          std::ranges::min_element(recent_news_, {}, [](const auto& one) { return one.second; }));
  }
  return news;
}

// Of one that has left by now, only watchers and those who had heard of it ask for the record.
void Gossip::release_visitors() {
  std::vector<Status> news;
  std::erase_if(visitors_, [&](const auto& one) {
    if (now_ - one.second < kVisitTime) return false;
    news.push_back({one.first});
    return true;
  });
  if (!news.empty()) tell(audience(!is_served()), news, 0);
}

std::set<NodeId> Gossip::audience(bool with_neighbours) const {
  std::set<NodeId> nodes;
  if (with_neighbours) {
    std::ranges::copy(neighbours(), std::inserter(nodes, nodes.end()));
    if (now_ < hub_until_)
      std::ranges::copy(members_ | std::views::take(kHomesMax), std::inserter(nodes, nodes.end()));
  }
  for (const auto& [node, known] : contacts_) {
    if (now_ < known.listens_until) nodes.insert(node);
  }
  std::erase_if(nodes, [this](const NodeId& node) {
    return !catalog_.is_live(node) || spares(node) || !(link_of_(node).open() || undamped());
  });
  return nodes;
}

void Gossip::tell(const std::set<NodeId>& nodes, const std::vector<Status>& news, size_t record_bytes_max) {
  if (nodes.empty()) return;
  const size_t eager_max = lab_limit("mesh-eager-records", kEagerRecordsMax, 1);
  const Update message = update(news, news.size() > eager_max ? 0 : record_bytes_max);
  if (message.entries.empty()) return;
  const Bytes frame = codec::encode(message);
  for (const NodeId& node : nodes) sends_.push_back({node, frame});
}

// Flooding by all nodes costs ten times what the homes' does, and begins when those are overloaded. But a
// refutation has to outrun the verdict.
TimeNs Gossip::spread_at() const {
  const bool can_wait = health_.late() && now_ >= hub_until_ && disputes_.empty();
  return std::max(told_at_ + health_.stretch(can_wait ? health_.stretch(kGossipPause) : kGossipPause),
                  now_ + kGossipDelay);
}

void Gossip::spread() {
  const std::set<NodeId> disputes = std::exchange(disputes_, {});
  std::vector<Status> news = take_news();
  const std::map<NodeId, Source> sources = std::exchange(sources_, {});
  if (news.empty()) return;
  const auto source_of = [&](const Status& one) {
    const auto found = sources.find(one.node);
    return found != sources.end() && found->second.told == catalog_.status(one.node) ? found->second.from
                                                                                     : self();
  };
  // Those whose home has gone would not hear of that from it.
  const bool of_a_home =
      std::exchange(member_restarted_, false) || std::ranges::any_of(news, [this](const Status& one) {
        return is_member(one.node) && !catalog_.is_alive(one.node);
      });
  std::set<NodeId> nodes = audience(of_a_home || !is_served());
  const NodeId first_source = source_of(news.front());
  if (std::ranges::all_of(news, [&](const Status& one) { return source_of(one) == first_source; }))
    nodes.erase(first_source);
  tell(nodes, news, kEagerRecordBytesMax);
  if (is_large() && !nodes.empty()) told_at_ = now_ + (kGossipPausePerTarget * std::ssize(nodes));
  if (!home_ || nodes.contains(*home_)) return;
  std::erase_if(news, [&](const Status& one) {
    return spares(*home_) && !disputes.contains(one.node) ? source_of(one) != self()
                                                          : is_member(source_of(one));
  });
  tell({*home_}, news, kEagerRecordBytesMax);
}

}  // namespace aspen::mesh
