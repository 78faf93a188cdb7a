#include "core/modules/eventlog/protocol.h"

#include "core/base/utf8.h"

namespace aspen::eventlog {
namespace {

using crypto::Permission;

Result<> require(const crypto::Membership& who, Permission permission, const std::string& name) {
  ASPEN_CHECK(module::check_name("log name", name));
  if (who.allows(permission, name)) return {};
  return fail(Code::PERMISSION_DENIED, "cannot {} {}: {}",
              permission == Permission::log_read ? "read" : "change", title(name),
              who.denial(permission).message);
}

}  // namespace

const Write* write_in(const Request& request) {
  const auto* guarded = std::get_if<GuardedWrite>(&request);
  return guarded != nullptr ? &guarded->write : std::get_if<Write>(&request);
}

bool wants_remarks(const Write& write) {
  return std::ranges::any_of(write.items, [](const Item& item) {
    const auto* append = std::get_if<Append>(&item);
    return append != nullptr && append->on_change.has_value();
  });
}

Write without_remarks(Write write) {
  for (Item& item : write.items) {
    if (auto* append = std::get_if<Append>(&item)) append->on_change.reset();
  }
  return write;
}

Result<> authorize(const crypto::Membership& who, const std::string& name, const Item& item) {
  const auto* cursor = std::get_if<SetCursor>(&item);
  if (cursor == nullptr) return require(who, Permission::log_write, name);
  ASPEN_CHECK(require(who, Permission::log_read, name));
  return module::check_name("cursor name", cursor->name);
}

Result<> authorize(const crypto::Membership& who, const std::string& name, const Request& request) {
  // A writer may ask where the log and its producer stand.
  const Permission either =
      who.allows(Permission::log_write, name) ? Permission::log_write : Permission::log_read;
  const bool is_admin = who.allows(Permission::admin, {});
  if (const Write* write = write_in(request)) {
    if (write->items.empty()) return fail(Code::INVALID_ARGUMENT, "a write to a log has no items");
    for (const Item& item : write->items) ASPEN_CHECK(authorize(who, name, item));
    return {};
  }
  if (const auto* describe = std::get_if<Describe>(&request)) {
    if (is_admin) return module::check_name("log name", name);
    return require(who, describe->cursors ? Permission::log_read : either, name);
  }
  if (std::holds_alternative<Greet>(request)) return require(who, either, name);
  if (std::holds_alternative<Read>(request)) return require(who, Permission::log_read, name);
  if (std::holds_alternative<Erase>(request))
    return is_admin ? module::check_name("log name", name) : require(who, Permission::log_write, name);
  if (std::holds_alternative<Export>(request)) return who.require(Permission::admin, {});
  if (std::holds_alternative<List>(request)) {
    if (!name.empty()) return is_admin ? module::check_name("log name", name) : require(who, either, name);
    if (who.allows(Permission::admin, {}) || who.require_some(Permission::log_write)) return {};
    return who.require_some(Permission::log_read);
  }
  if (who.is_member()) return module::check_name("log name", name);
  return fail(Code::PERMISSION_DENIED, "only a member may hold a replica of a log");
}

std::string title(const std::string& name) {
  return "log " + quoted(name, module::kNameBytesMax);
}

std::unexpected<Error> no_such_log(const std::string& name) {
  return fail(Code::NOT_FOUND, "{} does not exist; the first append creates it", title(name));
}

std::unexpected<Error> deleted_log(const std::string& name, uint64_t id) {
  return fail(
      Code::NOT_FOUND,
      "{} with id {} was deleted, and its offsets do not apply to a new log of that name; start again "
      "from the new log's own cursor or its oldest record",
      title(name), id);
}

}  // namespace aspen::eventlog
