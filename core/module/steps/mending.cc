#include "core/module/steps/mending.h"

#include "core/base/mutant.h"
#include "core/module/object_name.h"
#include "core/module/steps/sizes.h"
#include "core/module/steps/step_kind.h"
#include "core/module/system_store.h"

namespace aspen::coord {
namespace {

Bytes own_prefix(const Bytes& area, const std::string& name) {
  return area + Bytes(module::ObjectName(name).name) + '\0';
}

Bytes line_prefix(const std::string& name) {
  return module::system_key(module::Area::coord_line, name) + '\0';
}

class ObjectMender {
 public:
  ObjectMender(const module::Schema& schema, kv::DamagedRows& rows) : schema_(schema), rows_(rows) {}

  void run() {
    rows_.scan(header_key({}), [this](const Bytes& name, const Bytes& value) {
      objects_[name].header = decode_row<Header>(rows_, value);
    });
    find_rows();
    find_claims();
    for (auto& [name, object] : objects_) {
      if (is_damaged(name, object) && !ASPEN_MUTANT("salvage-leaves-objects")) mend(name, object);
    }
    write_shared_rows();
  }

 private:
  struct Found {
    Header header;
    std::vector<Claim> claims;
  };

  const Mending* mending_of(Kind kind) const {
    const StepKind* found = find_kind(schema_, kind);
    return found != nullptr ? found->rules.mending : nullptr;
  }

  std::vector<Bytes> prefixes_of(const std::string& name, Kind kind) const {
    std::vector<Bytes> prefixes;
    if (const Mending* mending = mending_of(kind)) {
      for (const Bytes& area : mending->areas()) prefixes.push_back(own_prefix(area, name));
    }
    return prefixes;
  }

  void find_rows() {
    std::vector<const Mending*> done;
    for (size_t number = 1; number <= std::size(kKindNames); ++number) {
      const Mending* mending = mending_of(static_cast<Kind>(number));
      if (mending == nullptr || std::ranges::count(done, mending) > 0) continue;
      done.push_back(mending);
      const std::vector<Bytes> areas = mending->areas();
      const auto is_hit = [this](const Bytes& area) { return rows_.is_hit(area); };
      if (mending->prepare != nullptr && std::ranges::any_of(areas, is_hit)) mending->prepare(rows_);
      for (const Bytes& area : areas) find_owners(*mending, area);
    }
  }

  void find_owners(const Mending& mending, const Bytes& area) {
    for (const std::string& name : names_in(rows_, area)) {
      const Bytes prefix = area + name + '\0';
      const Bytes first = rows_.first_key(prefix, prefix).value_or(prefix);
      const ObjectId owner = mending.owner(name, first.substr(prefix.size()));
      objects_.try_emplace(owner.name, Found{{.kind = owner.kind}, {}});
    }
  }

  void find_claims() {
    rows_.scan(claims_area_, [this](const Bytes& rest, const Bytes& value) {
      objects_[rest.substr(sizeof(ClaimId))].claims.push_back(decode_row<Claim>(rows_, value));
    });
    for (const std::string& name : names_in(rows_, module::system_key(module::Area::coord_line, {})))
      objects_.try_emplace(name);
  }

  bool is_damaged(const std::string& name, const Found& object) const {
    const auto is_hit = [this](const Bytes& prefix) { return rows_.is_hit(prefix); };
    const bool has_claims = object.header.claims > 0 || !object.claims.empty();
    return is_hit(header_key(name)) || is_hit(line_prefix(name)) || (has_claims && is_hit(claims_area_)) ||
           std::ranges::any_of(prefixes_of(name, object.header.kind), is_hit);
  }

  void mend(const std::string& name, Found& object) {
    const Header old = std::exchange(object.header, {.kind = object.header.kind});
    Header& header = object.header;
    const Mending* mending = mending_of(old.kind);
    std::erase_if(object.claims, [&](const Claim& claim) {
      if (mending != nullptr && mending->keeps != nullptr && !claim.waiting && mending->keeps(claim))
        return false;
      rows_.erase(claim_key(claim.id, name));
      return true;
    });
    rows_.erase_all(line_prefix(name));
    if (mending != nullptr) {
      header.state = mending->mend(rows_, {old.kind, name}, old.state);
    } else if (old.claims == 0) {
      header.state = old.state;
    }

    header.claims = object.claims.size();
    for (const Claim& claim : object.claims)
      header.bytes += row_bytes(claim_key(claim.id, name), codec::encode(claim).size());
    for (const Bytes& prefix : prefixes_of(name, old.kind)) {
      rows_.scan(prefix, [&](const Bytes& rest, const Bytes& value) {
        header.bytes += row_bytes(prefix + rest, value.size());
      });
    }
    if (header == Header{.kind = header.kind}) return rows_.erase(header_key(name));
    header.due = std::max<WallNs>(rows_.now(), 1);  // Rules::due finds the right time
    rows_.put(header_key(name), codec::encode(header));
    rows_.report(describe(header.kind, name));
  }

  void write_shared_rows() {
    rows_.erase_all(module::system_key(module::Area::coord_timer, {}));
    uint64_t all_bytes = 0;
    for (const auto& [name, object] : objects_) {
      all_bytes += stored_bytes(name, object.header);
      if (object.header.due != 0) rows_.put(timer_key(object.header.due, name), {});
      for (const Claim& claim : object.claims) {
        if (!rows_.has_lease(claim.id.lease)) rows_.put(timer_key(0, sortable(claim.id.lease)), {});
      }
    }
    all_bytes == 0 ? rows_.erase(stored_bytes_key()) : rows_.put(stored_bytes_key(), sortable(all_bytes));
  }

  const module::Schema& schema_;
  kv::DamagedRows& rows_;
  const Bytes claims_area_ = module::system_key(module::Area::coord_lease, {});
  std::map<std::string, Found> objects_;
};

}  // namespace

// No object has the empty name.
std::vector<std::string> names_in(kv::DamagedRows& rows, const Bytes& area) {
  std::vector<std::string> names;
  for (Bytes start = area + '\1'; const std::optional<Bytes> key = rows.first_key(area, start);) {
    names.push_back(key->substr(area.size(), key->find('\0', area.size()) - area.size()));
    start = area + names.back() + '\1';
  }
  return names;
}

void mend_objects(const module::Schema& schema, kv::DamagedRows& rows) {
  ObjectMender(schema, rows).run();
}

}  // namespace aspen::coord
