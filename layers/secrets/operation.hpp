// The operations that a keeper serves. Each is also a method of the plug-in, under the same name.
#pragma once

#include <span>

#include "layers/secrets/view.hpp"

namespace secrets {

// A right is a ticket's permission on the name ROOT + AREA + NAME. No row is stored under such a name.
struct Right {
  bool write;  // kv-write, or else kv-read
  const char* area;

  string text(const Place& place, const string& name) const {
    return place.in_store((write ? "kv-write:" : "kv-read:") + place.root + area + name);
  }
};

inline constexpr Right kReadSecret{false, "secret/"}, kWriteSecret{true, "secret/"};
inline constexpr Right kReadKey{false, "key/"}, kManageKey{true, "key/"};
inline constexpr Right kEncrypt{false, "encrypt/"}, kDecrypt{false, "decrypt/"};
inline constexpr Right kSign{true, "sign/"}, kVerify{false, "verify/"};
inline constexpr Right kReadCa{false, "ca/"}, kManageCa{true, "ca/"};
inline constexpr Right kReadRole{false, "role/"}, kManageRole{true, "role/"}, kIssue{true, "issue/"};

// The prefixes of a caller's ticket.
struct Rights {
  const aspen::Strings& prefixes(Right right) const { return right.write ? write : read; }

  aspen::Strings read;
  aspen::Strings write;
};

// One attempt at a request. An operation may be attempted again, so it changes nothing but `view`.
struct Request {
  bool allows(Right right, const string& object) const;
  // Throws kPermissionDenied.
  void require(Right right, const string& object) const;
  // Adds to the record in the access log.
  void note(const char* what, const Json& value) { notes += string(",\"") + what + "\":" + value.dump(); }

  const Place& place;
  const Rights& rights;
  const Json& body;
  const string& name;
  View& view;
  string notes{};
};

enum Traits : uint8_t {
  kChanges = 1,     // is not repeated if it may have been applied
  kOneAtATime = 2,  // for each name, in a keeper, because concurrent ones would conflict
  kFreesSpace = 4,  // or finds what to free, and discloses no value: it works when the log is full
  kListing = 8,     // has no name, and checks rights itself
  kLargeReply = 16,
  kEdits = kChanges | kOneAtATime,
};

struct Operation {
  bool is(Traits trait) const { return (traits & trait) != 0; }

  const char* name;
  Json (*run)(Request&);
  Right right;
  unsigned traits;
  string_view members;  // of its request, beside vault, fingerprint and name; separated by spaces
  const char* summary;
};

std::span<const Operation> secret_operations();
std::span<const Operation> transit_operations();
std::span<const Operation> pki_operations();
const std::vector<Operation>& all_operations();

// Throws kUnsupported.
const Operation& find_operation(string_view name);
// Refuses members that the operation does not know: a misspelt `cas` must not be ignored.
void check_members(const Operation& operation, const Json& body);

// A page of the names of the rows in a right's area on which the caller has that right.
Json list_names(Request& request, Right right);
// Sorts as the number does.
string padded(uint64_t number);
string new_id();

}  // namespace secrets
