// What a module declares about a kind of object that steps change (Descriptor::steps).
//
//   {Kind::queue, kQueueRules, versions<Request, Since<3, Put, Take>, Since<4, Peek>>}
#pragma once

#include "core/kv/command.h"
#include "core/module/author.h"
#include "core/module/schema.h"
#include "core/module/steps/object.h"

namespace aspen::coord {

// The cluster version from which every member can apply these requests or operations (step_version.h).
template <uint32_t kVersion, typename... Requests>
struct Since {
  static_assert(kVersion >= kv::kClusterVersionSteps && kVersion <= kv::kClusterVersionMax);
  static constexpr uint32_t kFirst = kVersion;
  template <typename T>
  static constexpr uint32_t kOf = (std::is_same_v<T, Requests> || ...) ? kVersion : 0;
};

template <typename... Lists, typename T>
uint32_t request_version(const T& request) {
  if constexpr (codec::kIs<T, std::variant>) {
    return std::visit([](const auto& one) { return request_version<Lists...>(one); }, request);
  } else {
    constexpr uint32_t kDeclared = std::max({Lists::template kOf<T>...});
    static_assert(kDeclared > 0, "list this request or operation in a Since of its descriptor");
    uint32_t version = kDeclared;
    if constexpr (requires { request.author; }) {
      if (request.author) version = std::max(version, kv::kClusterVersionTeams);
    }
    if constexpr (requires { request.headers.has_value(); }) {
      if (request.headers) version = std::max(version, kv::kClusterVersionTeams);
    }
    if constexpr (requires { request.claimant; }) {
      if (request.claimant) version = std::max(version, kv::kClusterVersionTeams);
    }
    if constexpr (requires { request.version_needed(); })
      version = std::max(version, request.version_needed());
    if constexpr (requires { request.operations; }) {
      for (const auto& operation : request.operations)
        version = std::max(version, request_version<Lists...>(operation));
    }
    return version;
  }
}

struct Versions {
  uint32_t of_kind;
  Result<uint32_t> (*of_body)(BytesView body);
};

// `Request` is a step's body: a message, or a variant of them. A message's `operations` count too.
template <typename Request, typename... Lists>
inline constexpr Versions versions{std::min({Lists::kFirst...}), [](BytesView body) -> Result<uint32_t> {
                                     ASPEN_TRY(const auto request,
                                               codec::decode<Request>(body, "step request"));
                                     return request_version<Lists...>(request);
                                   }};

struct StepKind {
  Kind kind;
  const Rules& rules;
  Versions versions;
  // Needed on the object's name, besides the permission of its name space (object_name.h).
  std::optional<crypto::Permission> permission = {};
  // Whether the step would only join a line that later commands have to advance first.
  bool (*can_linger)(const Step& step, const Header& header) = nullptr;
  // For Step::Action::fence. Errors: FENCED unless `token` holds the object.
  Result<> (*fence)(Object& object, uint64_t token) = nullptr;
  // What the sender needs for other objects that the step names. Errors: PERMISSION_DENIED.
  Result<> (*authorize)(const crypto::Membership& who, const Step& step) = nullptr;
  // If the step leaves work that starts by itself: its body with `author()`, whichever it had. The leader
  // asks.
  std::optional<Bytes> (*with_author)(const Step& step,
                                      const std::function<module::Author()>& author) = nullptr;
};

// Null if no module declares it.
inline const StepKind* find_kind(const module::Schema& schema, Kind kind) {
  return schema.step_kind(std::to_underlying(kind));
}

// Runs RowStep::admit for each row step, and says whether there was one. Errors: those; LIMIT_EXCEEDED.
Result<bool> admit_row_steps(const module::Schema& schema, const crypto::Membership& who,
                             kv::Transaction& transaction);
// For the other steps. Errors: PERMISSION_DENIED.
Result<> authorize_step(const module::Schema& schema, const crypto::Membership& who, const kv::Op& op);

}  // namespace aspen::coord
