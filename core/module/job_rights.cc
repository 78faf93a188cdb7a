#include "core/module/job_rights.h"

#include <filesystem>

#include "core/base/mutant.h"
#include "core/base/utf8.h"
#include "core/crypto/store_name.h"

namespace aspen::module {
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
    if (!check_name("secret", secret) || equals == std::string_view::npos ||
        slash == std::string_view::npos || slash <= equals + 1 || slash + 1 == secret.size() ||
        secret.contains(crypto::kStoreMark)) {
      return fail(Code::INVALID_ARGUMENT,
                  "a job's secret needs the form VARIABLE=VAULT/NAME, in at most {} bytes", kNameBytesMax);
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
  if (crypto::has_right(who, right.allow)) return {};
  return fail(Code::PERMISSION_DENIED, "the job asks for {}the permission {}, which {} does not allow",
              right.secret.empty() ? "" : fmt::format("the secret {}, and so for ", right.secret),
              quoted(crypto::format_allow(right.allow), kRightBytesMax / 2), owner);
}

struct JobPath {
  std::filesystem::path place;
  bool is_writable;

  explicit JobPath(std::string_view text) : is_writable(text.ends_with(":rw")) {
    place =
        (std::filesystem::path(text.substr(0, text.size() - (is_writable ? 3 : 0))) / "").lexically_normal();
  }
  bool covers(const JobPath& other) const {
    return other.place.native().starts_with(place.native()) && (is_writable || !other.is_writable);
  }
};

Result<> require_paths(const std::vector<std::string>& held, const Rights& rights) {
  for (const std::string& path : rights.paths) {
    if (std::ranges::any_of(held,
                            [&path](const std::string& one) { return JobPath(one).covers(JobPath(path)); }))
      continue;
    return fail(Code::PERMISSION_DENIED, "the job asks for the path {}, which the job that makes it lacks",
                quoted(path, kNameBytesMax));
  }
  return {};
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
      if (!entry.empty() && entry.size() <= kRightBytesMax && is_utf8(entry) && !entry.contains('\0'))
        continue;
      return fail(Code::INVALID_ARGUMENT,
                  "a job's permission or path must be 1 to {} bytes of UTF-8, unlike {}", kRightBytesMax,
                  quoted(entry, kNameBytesMax));
    }
  }
  return check_secrets(rights.secrets);
}

Result<> require_rights(const crypto::Membership& ticket, const Rights& rights, std::string_view store,
                        std::string_view whose) {
  ASPEN_TRY(const std::vector<NeededRight> needed, needed_rights(rights, store));
  const std::string owner = fmt::format("its {} ticket", whose);
  for (const NeededRight& right : needed) ASPEN_CHECK(require_right(ticket, right, owner));
  return ticket.heritage && !ASPEN_MUTANT("job-child-gets-any-path")
             ? require_paths(ticket.heritage->paths, rights)
             : Result<>();
}

Result<> require_within(const crypto::AllowList& ceiling, const Rights& rights, std::string_view store) {
  ASPEN_TRY(const std::vector<NeededRight> needed, needed_rights(rights, store));
  const crypto::Membership most = crypto::holder_of(ceiling);
  for (const NeededRight& right : needed) {
    if (right.secret.empty() || right.allow.permission != crypto::Permission::call)
      ASPEN_CHECK(require_right(most, right, "its worker's `allow`"));
  }
  return {};
}

std::optional<Rights> inherited_rights(const crypto::Membership& maker) {
  if (!maker.heritage) return std::nullopt;
  Rights rights{.paths = maker.heritage->paths};
  for (const crypto::Allow& entry : maker.allow) rights.allow.push_back(crypto::format_allow(entry));
  return rights;
}

Result<> authorize_work(const crypto::Membership& maker, const std::optional<Rights>& rights) {
  if (rights) return require_rights(maker, *rights, maker.store, "submitter's");
  if (!maker.heritage || ASPEN_MUTANT("job-child-is-unconfined")) return {};
  return fail(Code::PERMISSION_DENIED, "the ticket of a job with rights makes no job without any");
}

Result<> require_inherited(const Rights& inherited, const Rights& rights, std::string_view store) {
  ASPEN_TRY(crypto::AllowList allow, crypto::parse_allow(inherited.allow));
  crypto::Membership ancestor = crypto::holder_of(std::move(allow));
  ancestor.heritage = {.paths = inherited.paths};
  return require_rights(ancestor, rights, store, "ancestor's");
}

}  // namespace aspen::module
