#include "core/modules/jobs/board/rights.h"

#include "core/base/utf8.h"
#include "core/crypto/store_name.h"
#include "core/module/access.h"
#include "core/modules/jobs/board/board.h"

namespace aspen::coord::board {
namespace {

struct NeededRight {
  crypto::Allow allow;
  std::string secret = {};  // for which it is needed, if any
};

bool is_variable_name(std::string_view name) {
  constexpr std::string_view kLetters = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz_0123456789";
  return !name.empty() && name.find_first_not_of(kLetters) == std::string_view::npos &&
         (name[0] < '0' || name[0] > '9') && !name.starts_with("LD_") && !name.starts_with("ASPEN_");
}

Result<> check_secrets(const std::vector<std::string>& secrets) {
  std::set<std::string_view> variables;
  for (const std::string_view secret : secrets) {
    // No error quotes the entry, which may be a misplaced value.
    const size_t equals = secret.find('='), slash = secret.find('/');
    if (!module::check_name("secret", secret) || equals == std::string_view::npos ||
        slash == std::string_view::npos || slash <= equals + 1 || slash + 1 == secret.size() ||
        secret.contains(crypto::kStoreMark)) {
      return fail(Code::INVALID_ARGUMENT,
                  "a job's secret needs the form VARIABLE=VAULT/NAME, in at most {} bytes", kLabelBytesMax);
    }
    if (!is_variable_name(secret.substr(0, equals)) || !variables.insert(secret.substr(0, equals)).second) {
      return fail(
          Code::INVALID_ARGUMENT,
          "each secret needs its own variable, of letters, digits and _, that begins with neither LD_ "
          "nor ASPEN_");
    }
  }
  return {};
}

// The names for a secret are those of layers/secrets, with its default prefix.
Result<std::vector<NeededRight>> needed_rights(const Rights& rights, std::string_view store) {
  ASPEN_CHECK(check_rights(rights));
  ASPEN_TRY(crypto::AllowList allow, allow_in_store(rights.allow, store));
  std::vector<NeededRight> needed;
  for (crypto::Allow& entry : allow) needed.push_back({std::move(entry)});
  for (const std::string& secret : rights.secrets) {
    const std::string path = secret.substr(secret.find('=') + 1);
    const std::string root = "secrets/" + path.substr(0, path.find('/') + 1);
    const std::string key = root + "secret" + path.substr(path.find('/'));
    needed.push_back({{crypto::Permission::kv_read, crypto::name_in_store(store, key)}, path});
    needed.push_back({{crypto::Permission::call, crypto::name_in_store(store, root + "keeper ")}, path});
  }
  return needed;
}

Result<> require_right(const crypto::Membership& who, const NeededRight& right, std::string_view owner) {
  const crypto::Permission permission = right.allow.permission;
  const crypto::StoredName wanted = crypto::split_entry(right.allow);
  const auto covers = [&wanted](const Bytes& prefix) { return wanted.name.starts_with(prefix); };
  if (crypto::can_name_store(permission)
          ? std::ranges::any_of(crypto::prefixes_in_store(who, permission, wanted.store), covers)
          : who.allows(permission, wanted.name))
    return {};
  return fail(Code::PERMISSION_DENIED, "the job asks for {}the permission {}, which {} does not allow",
              right.secret.empty() ? "" : fmt::format("the secret {}, and so for ", right.secret),
              quoted(crypto::format_allow(right.allow), kTextBytesMax / 2), owner);
}

}  // namespace

size_t Rights::bytes() const {
  size_t sum = 0;
  for (const auto* list : {&allow, &secrets, &paths}) {
    for (const std::string& entry : *list) sum += entry.size();
  }
  return sum;
}

Result<crypto::AllowList> allow_in_store(const std::vector<std::string>& texts, std::string_view store) {
  ASPEN_TRY(const crypto::AllowList given, crypto::parse_allow(texts));
  std::vector<std::string> marked;
  for (crypto::Allow entry : given) {
    if (crypto::can_name_store(entry.permission) && crypto::split_entry(entry).store.empty())
      entry.prefix = crypto::name_in_store(store, entry.prefix);
    marked.push_back(crypto::format_allow(entry));
  }
  return crypto::parse_allow(marked);
}

Result<> check_rights(const Rights& rights) {
  if (rights.allow.size() > crypto::kAllowEntriesMax || rights.secrets.size() > kSecretsMax ||
      rights.paths.size() > kPathsMax) {
    return fail(Code::LIMIT_EXCEEDED,
                "the job asks for {} permissions, {} secrets and {} paths; at most {}, {} and {}",
                rights.allow.size(), rights.secrets.size(), rights.paths.size(), crypto::kAllowEntriesMax,
                kSecretsMax, kPathsMax);
  }
  ASPEN_CHECK(crypto::parse_allow(rights.allow));
  for (const auto* list : {&rights.allow, &rights.paths}) {
    for (const std::string& entry : *list) {
      if (!entry.empty() && entry.size() <= kTextBytesMax && is_utf8(entry) && !entry.contains('\0'))
        continue;
      return fail(Code::INVALID_ARGUMENT,
                  "a job's permission or path must be 1 to {} bytes of UTF-8, unlike {}", kTextBytesMax,
                  quoted(entry, kLabelBytesMax));
    }
  }
  return check_secrets(rights.secrets);
}

Result<> require_rights(const crypto::Membership& ticket, const Rights& rights, std::string_view store,
                        std::string_view whose) {
  ASPEN_TRY(const std::vector<NeededRight> needed, needed_rights(rights, store));
  const std::string owner = fmt::format("its {} ticket", whose);
  for (const NeededRight& right : needed) ASPEN_CHECK(require_right(ticket, right, owner));
  return {};
}

Result<> require_within(const crypto::AllowList& ceiling, const Rights& rights, std::string_view store) {
  ASPEN_TRY(const std::vector<NeededRight> needed, needed_rights(rights, store));
  // A ticket with a role and an empty list would allow everything.
  const crypto::Membership most{.roles = ceiling.empty() ? 0 : crypto::kRoleClient, .allow = ceiling};
  for (const NeededRight& right : needed) {
    if (right.secret.empty() || right.allow.permission != crypto::Permission::call)
      ASPEN_CHECK(require_right(most, right, "its worker's `allow`"));
  }
  return {};
}

Result<> Board::store_rights(JobRow& job, const Rights& rights) {
  const Bytes row = codec::encode(RightsRow{rights, author_.value_or(module::Author())});
  job.extra_bytes += kExtraRowBytes + row.size();
  return object_.put(key(Table::rights, sortable(job.id)), row);
}

Result<std::optional<AttemptRights>> Board::rights_for(const JobRow& job) {
  if (job.extra_bytes == 0 || !asks_for_rights(job.policy)) return std::optional<AttemptRights>();
  ASPEN_TRY(std::optional<RightsRow> row, read<RightsRow>(key(Table::rights, sortable(job.id))));
  if (!row) return std::optional<AttemptRights>();
  AttemptRights granted{job.token, *std::move(row)};
  for (const std::string& ticket : granted.row.submitter.tickets) {
    ASPEN_TRY(const std::optional<Bytes> revocation, object_.get(module::revoked_key(ticket)));
    granted.revoked = granted.revoked || revocation.has_value();
  }
  bytes_ += kExtraRowBytes + granted.row.rights.bytes();
  return std::optional(std::move(granted));
}

}  // namespace aspen::coord::board
