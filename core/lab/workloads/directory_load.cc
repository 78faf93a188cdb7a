#include "core/lab/workloads/directory_load.h"

#include <fmt/ranges.h>

#include <algorithm>

#include "core/kv/tuple.h"
#include "core/kv_service/directories.h"

namespace aspen::lab {
namespace {

using node::DirectoryOpen;
using node::DirectoryPath;

constexpr size_t kTenantsMax = 400;
constexpr uint64_t kCallsMax = 6;  // of one visit
const std::string kEverybody = "everybody";

DirectoryPath below(DirectoryPath path, Random& random, uint64_t depth_max) {
  for (uint64_t depth = random.below(depth_max + 1); depth > 0; --depth) {
    path.emplace_back(1, "ab"[random.below(2)]);
  }
  return path;
}

bool begins_with(const DirectoryPath& path, const DirectoryPath& start) {
  return path.size() >= start.size() && std::equal(start.begin(), start.end(), path.begin());
}

DirectoryPath parent_of(const DirectoryPath& path) {
  return {path.begin(), path.end() - 1};
}

std::string text_of(const DirectoryPath& path) {
  return fmt::format("/{}", fmt::join(path, "/"));
}

Bytes key_in(const Room& room, uint64_t i) {
  return *kv::pack({static_cast<int64_t>(i), "key"}, room.prefix);
}

}  // namespace

// Calls return false when it has to leave.
class DirectoryLoad::Tenant {
 public:
  Tenant(DirectoryLoad& load, size_t number)
      : load_(load), root_{kEverybody, fmt::format("tenant {}", number)} {}

  rt::Task<Result<bool>> act(rt::Cx& cx, Visit& visit) {
    switch (visit.random.below(8)) {
      case 0:
      case 1:
        return open(cx, visit);
      case 2:
        return move(cx, visit);
      case 3:
        return remove(cx, visit);
      case 4:
        return list(cx, visit);
      case 5:
        return read(cx, visit);
      default:
        return put(cx, visit);
    }
  }

  // As `tree` has its part.
  std::string compare(const DirectoryTree& tree) const {
    DirectoryTree there;
    for (const auto& [path, room] : tree) {
      if (begins_with(path, root_)) there.emplace(path, room);
    }
    for (const auto& [path, room] : rooms_) {
      auto found = there.find(path);
      if (found == there.end()) return text_of(path) + " is missing";
      if (room.prefix.empty()) found->second.prefix.clear();
      if (found->second != room) return text_of(path) + " is not what its tenant left";
      there.erase(found);
    }
    return there.empty() ? "" : text_of(there.begin()->first) + " was removed";
  }

 private:
  template <typename T>
  static Code code_of(const Result<T>& result) {
    return result ? Code::OK : result.error().code;
  }
  // Whether what a call said is one of these.
  void expect(const char* call, const DirectoryPath& path, Code expected, Code told) {
    if (expected != told) {
      load_.world_.violate("directories", fmt::format("{} {} said {}, not {}", call, text_of(path),
                                                      static_cast<int>(told), static_cast<int>(expected)));
    }
  }
  void expect(const char* call, const DirectoryPath& path, const Room& room, const Bytes& prefix,
              const Bytes& layer) {
    if ((room.prefix.empty() || room.prefix == prefix) && room.layer == layer) return;
    load_.world_.violate("directories", fmt::format("{} {} gave another directory", call, text_of(path)));
  }

  rt::Task<Result<bool>> open(rt::Cx& cx, Visit& visit) {
    node::DirectoryRequest request{.path = below(root_, visit.random, 3),
                                   .how = static_cast<DirectoryOpen>(visit.random.below(3))};
    if (visit.random.chance(0.3)) request.layer = "x";
    auto told = co_await node::open_directory(cx, visit.router(), request);
    if (visit.dead() || (!told && is_circumstance(told.error()))) co_return false;
    auto room = rooms_.find(request.path);
    const bool there = room != rooms_.end();
    Code expected = Code::OK;
    if (there && request.how == DirectoryOpen::create) {
      expected = Code::ALREADY_EXISTS;
    } else if (there && !request.layer.empty() && room->second.layer != request.layer) {
      expected = Code::INVALID_ARGUMENT;
    } else if (!there && request.how == DirectoryOpen::existing) {
      expected = Code::NOT_FOUND;
    }
    expect("opening", request.path, expected, code_of(told));
    if (!told || expected != Code::OK) co_return true;
    if (told->created == there) load_.world_.violate("directories", "a directory was made, or was not");
    if (there) {
      expect("opening", request.path, room->second, told->prefix, told->layer);
    } else {
      load_.made(*told);
      for (DirectoryPath path = request.path; path.size() >= root_.size(); path.pop_back()) {
        rooms_.try_emplace(path);
      }
      room = rooms_.find(request.path);
      room->second.layer = request.layer;
    }
    room->second.prefix = told->prefix;
    co_return true;
  }

  rt::Task<Result<bool>> move(rt::Cx& cx, Visit& visit) {
    const DirectoryPath from = below(root_, visit.random, 2), to = below(root_, visit.random, 3);
    if (from == root_ || to == root_) co_return true;
    auto told = co_await node::move_directory(cx, visit.router(), from, to);
    if (visit.dead() || (!told && is_circumstance(told.error()))) co_return false;
    Code expected = Code::OK;
    if (begins_with(to, from)) {
      expected = Code::INVALID_ARGUMENT;
    } else if (!rooms_.contains(from) || !rooms_.contains(parent_of(to))) {
      expected = Code::NOT_FOUND;
    } else if (rooms_.contains(to)) {
      expected = Code::ALREADY_EXISTS;
    }
    expect("moving", from, expected, code_of(told));
    if (!told || expected != Code::OK) co_return true;
    expect("moving", from, rooms_.at(from), told->prefix, told->layer);
    DirectoryTree moved;
    for (auto& [path, room] : rooms_) {
      DirectoryPath place = begins_with(path, from) ? to : path;
      if (begins_with(path, from)) place.insert(place.end(), path.begin() + from.size(), path.end());
      moved.emplace(std::move(place), std::move(room));
    }
    rooms_ = std::move(moved);
    co_return true;
  }

  rt::Task<Result<bool>> remove(rt::Cx& cx, Visit& visit) {
    const DirectoryPath path = below(root_, visit.random, 3);
    auto told = co_await node::remove_directory(cx, visit.router(), path);
    if (visit.dead() || (!told && is_circumstance(told.error()))) co_return false;
    expect("removing", path, Code::OK, code_of(told));
    if (told && *told != rooms_.contains(path)) {
      load_.world_.violate("directories", fmt::format("{} was{} there", text_of(path), *told ? " not" : ""));
    }
    std::erase_if(rooms_, [&](const auto& room) { return begins_with(room.first, path); });
    co_return true;
  }

  rt::Task<Result<bool>> list(rt::Cx& cx, Visit& visit) {
    const DirectoryPath path = below(root_, visit.random, 2);
    std::vector<node::DirectoryEntry> entries;
    for (bool more = true; more;) {
      auto told = co_await node::list_directory(
          cx, visit.router(), {.path = path, .after = entries.empty() ? "" : entries.back().name});
      if (visit.dead()) co_return false;
      if (!told && is_circumstance(told.error())) co_return true;
      expect("listing", path, rooms_.contains(path) ? Code::OK : Code::NOT_FOUND, code_of(told));
      if (!told) co_return true;
      std::ranges::move(told->entries, std::back_inserter(entries));
      more = told->more;
    }
    size_t expected = 0;
    for (const auto& [room, unused] : rooms_) {
      if (room.size() == path.size() + 1 && begins_with(room, path)) ++expected;
    }
    bool same = entries.size() == expected;
    for (const node::DirectoryEntry& entry : entries) {
      DirectoryPath child = path;
      child.push_back(entry.name);
      auto room = rooms_.find(child);
      same &= room != rooms_.end();
      if (same) expect("listing", child, room->second, entry.prefix, entry.layer);
    }
    if (!same) load_.world_.violate("directories", text_of(path) + " was listed with others in it");
    co_return true;
  }

  // One whose prefix is known.
  Room* any_room(Random& random) {
    std::vector<Room*> known;
    for (auto& [path, room] : rooms_) {
      if (!room.prefix.empty()) known.push_back(&room);
    }
    return known.empty() ? nullptr : known[random.below(known.size())];
  }

  rt::Task<Result<bool>> put(rt::Cx& cx, Visit& visit) {
    Room* room = any_room(visit.random);
    if (room == nullptr) co_return true;
    const Bytes key = key_in(*room, visit.random.below(3));
    const Bytes value = fmt::format("{}", visit.random.below(1000));
    kv::Transaction transaction;
    transaction.then.push_back({.key = key, .value = value});
    auto told = co_await visit.router().write(cx, {.transaction = std::move(transaction)});
    if (visit.dead() || !told) co_return false;
    room->rows[key.substr(room->prefix.size())] = value;
    co_return true;
  }

  rt::Task<Result<bool>> read(rt::Cx& cx, Visit& visit) {
    Room* room = any_room(visit.random);
    if (room == nullptr) co_return true;
    const Bytes key = key_in(*room, visit.random.below(3));
    auto told = co_await visit.router().get(cx, {.key = key});
    if (visit.dead()) co_return false;
    if (!told) co_return true;
    auto row = room->rows.find(key.substr(room->prefix.size()));
    const bool there = row != room->rows.end();
    if (there != told->record.has_value() || (there && told->record->value != row->second)) {
      load_.world_.violate("directories", "a key in a directory was not what its tenant had put");
    }
    co_return true;
  }

  DirectoryLoad& load_;
  const DirectoryPath root_;
  DirectoryTree rooms_;
};

DirectoryLoad::DirectoryLoad(World& world, Cluster& cluster) : world_(world), cluster_(cluster) {}

DirectoryLoad::~DirectoryLoad() = default;

void DirectoryLoad::visit(Random& random) {
  if (random.chance(0.4)) return vandalize(random);
  lab::visit(world_, cluster_, random, "tenant",
             [this](rt::Cx& cx, Visit visit) { return stay(cx, std::move(visit)); });
}

rt::Task<Result<>> DirectoryLoad::stay(rt::Cx& cx, Visit visit) {
  std::unique_ptr<Tenant> tenant;
  if (!away_.empty()) {
    std::swap(away_[visit.random.below(away_.size())], away_.back());
    tenant = std::move(away_.back());
    away_.pop_back();
  } else if (tenants_ < kTenantsMax) {
    tenant = std::make_unique<Tenant>(*this, ++tenants_);
  }
  if (tenant == nullptr) co_return Result<>();
  for (uint64_t calls = 1 + visit.random.below(kCallsMax); calls > 0; --calls) {
    ASPEN_CO_TRY(bool stays, co_await tenant->act(cx, visit));
    if (!stays) co_return Result<>();
  }
  away_.push_back(std::move(tenant));
  co_return Result<>();
}

void DirectoryLoad::vandalize(Random& random) {
  lab::visit(world_, cluster_, random, "vandal", [this](rt::Cx& cx, Visit visit) -> rt::Task<Result<>> {
    const DirectoryPath part = {kEverybody, "nobody's"};
    const DirectoryPath path = below(part, visit.random, 3);
    const uint64_t what = visit.random.below(8);
    if (what == 0) {
      (void)co_await node::remove_directory(cx, visit.router(), path);
    } else if (what < 4) {
      (void)co_await node::move_directory(cx, visit.router(), path, below(part, visit.random, 3));
    } else {
      auto told = co_await node::open_directory(cx, visit.router(), {.path = path});
      if (!visit.dead() && told && told->created) made(*told);
    }
    co_return Result<>();
  });
}

void DirectoryLoad::made(const node::Directory& directory) {
  if (!prefixes_.insert(directory.prefix).second) {
    world_.violate("directories", "a new directory has the prefix of another one");
  }
}

std::string DirectoryLoad::check_member(size_t member, uint64_t newest) {
  // A member that finds only now what its disk has done to it is not asked.
  node::Replica* replica = cluster_.member(member).replica();
  if (replica == nullptr) return {};
  std::vector<kv::KeyRecord> rows;
  for (kv::RangeRequest request{.start = "\xfe", .end = "\xff"};;) {
    Result<kv::RangeReply> reply = replica->machine().range(request);
    if (!reply) return is_circumstance(reply.error()) ? "" : reply.error().to_string();
    std::ranges::move(reply->entries, std::back_inserter(rows));
    if (!reply->more) break;
    request.start = std::move(reply->continuation);
  }
  Result<DirectoryTree> tree = read_directories(rows);
  if (!tree) return tree.error().message;
  if (replica->machine().applied() < newest) return {};
  for (const std::unique_ptr<Tenant>& tenant : away_) {
    if (std::string wrong = tenant->compare(*tree); !wrong.empty()) return wrong;
  }
  return {};
}

void DirectoryLoad::finish() {
  uint64_t newest = 0;
  for (size_t i = 0; i < cluster_.size(); ++i) {
    node::Replica* replica = cluster_.member(i).replica();
    if (replica != nullptr) newest = std::max<uint64_t>(newest, replica->machine().applied());
  }
  for (size_t i = 0; i < cluster_.size(); ++i) {
    const std::string wrong = check_member(i, newest);
    if (!wrong.empty()) return world_.violate("directories", fmt::format("member {}: {}", i, wrong));
  }
}

}  // namespace aspen::lab
