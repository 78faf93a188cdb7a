#include "capi/calls/same_store.h"

#include <ranges>

#include "core/base/utf8.h"
#include "core/kv_service/named_store.h"
#include "core/modules/jobs/board/protocol.h"
#include "core/modules/jobs/types.h"
#include "core/modules/stores/limits.h"

namespace aspen::capi {
namespace {

std::string title(const NodeHandle& of) {
  if (of.store.empty()) return "the default store";
  return fmt::format("the {}store {}", of.node->has_ended() ? "deleted " : "",
                     quoted(of.store, stores::kStoreNameBytesMax));
}

bool is_in_range(const NodeHandle& of, uint64_t number) {
  if (of.store.empty()) return number < node::kNamedRevisionsBegin;
  const uint64_t id = of.node->store_id();
  return id != 0 && number - node::first_revision_of_store(id) < node::kNamedRevisionsApart;
}

}  // namespace

Result<> check_store(const NodeHandle& store, std::string_view what, const NodeHandle& its) {
  if (&store == &its) return {};
  return fail(
      Code::INVALID_ARGUMENT,
      "{} belongs to {}, but the call is on {}; a transaction, fence or dependency stays in one store", what,
      title(its), title(store));
}

Result<> check_store(const NodeHandle& store, std::string_view what, uint64_t number) {
  if (number == 0 || is_in_range(store, number)) return {};
  NodeHandle& root = store.root;
  if (is_in_range(root, number)) return check_store(store, what, root);
  // A store that is not found yet may have been given the range of a deleted one.
  const bool found = store.store.empty() || store.node->store_id() != 0;
  const std::lock_guard lock(root.stores_mutex);
  for (const auto& other : std::views::reverse(root.stores)) {
    if (is_in_range(*other, number) && (found || !other->node->has_ended()))
      return check_store(store, what, *other);
  }
  return {};
}

Result<> check_store(const NodeHandle& store, const kv::Transaction& transaction) {
  for (const auto* branch : {&transaction.then, &transaction.otherwise}) {
    for (const kv::Op& op : *branch) {
      ASPEN_CHECK(check_store(store, "the lease", op.lease));
      for (const kv::Transaction& nested : op.nested) ASPEN_CHECK(check_store(store, nested));
    }
  }
  return {};
}

Result<> check_store(const NodeHandle& store, const jobs::SubmitOptions& options) {
  for (const std::string& id : options.after) {
    if (const auto job = coord::board::JobRef::parse(id))
      ASPEN_CHECK(check_store(store, "the job " + id, job->id));
  }
  return {};
}

}  // namespace aspen::capi
