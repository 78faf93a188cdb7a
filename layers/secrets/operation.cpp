#include "layers/secrets/operation.hpp"

#include <set>

namespace secrets {

bool Request::allows(Right right, const string& object) const {
  const string full = place.root + right.area + object;
  return std::ranges::any_of(rights.prefixes(right),
                             [&](const string& each) { return full.starts_with(each); });
}

void Request::require(Right right, const string& object) const {
  if (!allows(right, object)) {
    fail(Code::kPermissionDenied,
         "the ticket lacks " + right.text(place, object) + "; `aspen secret ticket` makes one that has it");
  }
}

const std::vector<Operation>& all_operations() {
  // Never destroyed, because a keeper may run while the process exits.
  static const auto* const all = [] {
    auto* list = new std::vector<Operation>();
    for (const auto group : {secret_operations(), transit_operations(), pki_operations()})
      list->insert(list->end(), group.begin(), group.end());
    return list;
  }();
  return *all;
}

const Operation& find_operation(string_view name) {
  for (const Operation& operation : all_operations()) {
    if (name == operation.name) return operation;
  }
  fail(Code::kUnsupported, "the keeper does not know this operation; upgrade it");
}

void check_members(const Operation& operation, const Json& body) {
  const string known = string(" vault fingerprint ") + (operation.is(kListing) ? "" : "name ") +
                       string(operation.members) + ' ';
  for (auto member = body.begin(); member != body.end(); ++member) {
    if (member.key().find(' ') != string::npos || known.find(' ' + member.key() + ' ') == string::npos) {
      fail(Code::kBadRequest, "the request has an unknown member; this keeper's `" + string(operation.name) +
                                  "` takes:" + known);
    }
  }
}

Json list_names(Request& request, Right right) {
  const string area = right.area, &root = request.place.root;
  const string wanted = root + area + field<string>(request.body, "prefix", "");
  const string after = area + field<string>(request.body, "after", "") + '\0';
  std::set<string> names;
  bool allowed = false;
  for (const string& prefix : request.rights.prefixes(right)) {
    if (!wanted.starts_with(prefix) && !prefix.starts_with(wanted)) continue;
    allowed = true;
    const string both = (prefix.size() > wanted.size() ? prefix : wanted).substr(root.size());
    for (const string& key : request.view.keys(std::max(both, after), end_of(both), kPageNames + 1))
      names.insert(key.substr(area.size()));
  }
  if (!allowed)
    fail(Code::kPermissionDenied,
         "the ticket has " + right.text(request.place, "NAME") + " for no such name");
  aspen::Strings page(names.begin(), names.end());
  page.resize(std::min(page.size(), kPageNames));
  return {{"names", page}, {"more", names.size() > kPageNames}};
}

string padded(uint64_t number) {
  const string digits = std::to_string(number);
  return string(20 - digits.size(), '0') + digits;
}

string new_id() {
  return layers::to_hex(random_bytes(8));
}

}  // namespace secrets
