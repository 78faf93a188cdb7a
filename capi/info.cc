// The pure functions of aspen.h: version, error table, limits, log, identifiers.
#include <cstring>
#include <nlohmann/json.hpp>

#include "capi/calls/arguments.h"
#include "capi/generated/limits_gen.h"
#include "capi/kv_call.h"
#include "capi/process/simulated.h"
#include "core/base/limits.h"
#include "core/base/reason.h"
#include "core/base/release.h"
#include "core/crypto/statement.h"
#include "core/crypto/ticket.h"
#include "core/kv/index_limits.h"
#include "core/kv/limits.h"
#include "core/kv/transaction_limits.h"
#include "core/modules/revocation/ids.h"

namespace {

struct Limit {
  const char* name;
  uint64_t value;
};

namespace limits = aspen::limits;

constexpr Limit kLimits[] = {{"KEY_BYTES", limits::kKeyBytesMax},
                             {"VALUE_BYTES", limits::kValueBytesMax},
                             {"TRANSACTION_OPS", limits::kTransactionOpsMax},
                             {"TRANSACTION_BYTES", limits::kTransactionBytesMax},
                             {"RANGE_ENTRIES", limits::kRangeEntriesMax},
                             {"RANGE_BYTES", limits::kRangeBytesMax},
                             {"FRAME_BYTES", limits::kFrameBytesMax},
                             {"OPS_IN_FLIGHT", limits::kOpsInFlightMax},
                             {"TUPLE_BYTES", limits::kTupleBytesMax},
                             {"TUPLE_DEPTH", limits::kTupleDepthMax},
                             {"TRANSACTION_DEPTH", limits::kTransactionDepthMax},
                             {"BRANCH_DEPTH", limits::kBranchDepthMax},
                             {"WATCHES", limits::kWatchersPerPeerMax},
                             {"WATCH_BUFFER_BYTES", limits::kWatchCreditMax},
                             {"WATCH_REVISION_BYTES", limits::kWatchRevisionBytesMax},
                             {"QUOTAS", limits::kQuotasMax},
                             {"INDEXES", limits::kIndexesMax},
                             {"INDEXES_OF_KEY", limits::kIndexesOfKeyMax},
                             {"INDEX_VALUES", limits::kIndexValuesMax},
                             {"INDEX_VALUE_BYTES", limits::kIndexValueBytesMax},
                             {"INDEX_DOCUMENT_BYTES", limits::kValueBytesMax},
                             {"LEASES", limits::kLeasesMax},
                             {"LEASE_KEYS", limits::kLeaseKeysMax},
                             {"LEASE_TTL_MIN_NS", limits::kLeaseTtlMin},
                             {"LEASE_TTL_MAX_NS", limits::kLeaseTtlMax},
                             {"TRANSACTION_ROWS", limits::kTransactionRowsMax},
                             {"TRANSACTION_REPLY_BYTES", limits::kTransactionReplyBytesMax},
                             {"TRANSACTION_REPLACED_BYTES", limits::kTransactionReplacedBytesMax},
                             {"REVISION_KEYS", limits::kRevisionKeysMax},
                             {"REVISION_KEY_BYTES", limits::kRevisionKeyBytesMax},
                             {"LEASE_VALUE_BYTES", limits::kLeaseValueBytesMax},
                             {"ARGUMENT_BYTES", aspen::capi::kArgumentBytesMax},
#define ASPEN_LIMIT(limit, value) {#limit, value},
                             ASPEN_MODULE_LIMITS(ASPEN_LIMIT)
#undef ASPEN_LIMIT
};

#define ASPEN_LIMIT(limit, value) \
  static_assert(std::string_view(kLimits[ASPEN_LIMIT_##limit - 1].name) == #limit);
ASPEN_MODULE_LIMITS(ASPEN_LIMIT)
#undef ASPEN_LIMIT

#define ASPEN_ERROR(name, number, applied, retryable, text) static_assert(ASPEN_##name == (number));
#include "capi/errors.def"
#undef ASPEN_ERROR

constexpr int32_t kErrorCount = 0
#define ASPEN_ERROR(name, number, applied, retryable, text) +1
#include "capi/errors.def"
#undef ASPEN_ERROR
    ;
static_assert(kErrorCount == ASPEN_BACKPRESSURE);

const Limit* find_limit(int32_t limit) {
  return limit >= 1 && limit <= aspen_limit_count() ? &kLimits[limit - 1] : nullptr;
}

}  // namespace

const char* aspen_version(void) {
  return aspen::release_version();
}
uint32_t aspen_abi_version(void) {
  return ASPEN_ABI_VERSION;
}

int32_t aspen_error_count(void) {
  return kErrorCount;
}

const char* aspen_error_name(int32_t code) {
  if (code == ASPEN_OK) return "OK";
  const aspen::ErrorInfo* info = aspen::error_info(code);
  return info != nullptr ? info->name : "UNKNOWN";
}

const char* aspen_error_text(int32_t code) {
  const aspen::ErrorInfo* info = aspen::error_info(code);
  return info != nullptr ? info->text : "";
}

uint8_t aspen_error_retryable(int32_t code) {
  const aspen::ErrorInfo* info = aspen::error_info(code);
  return info != nullptr && info->retryable ? 1 : 0;
}

int32_t aspen_error_applied(int32_t code) {
  if (code == ASPEN_OK) return ASPEN_APPLIED_NO;
  const aspen::ErrorInfo* info = aspen::error_info(code);
  return info != nullptr && info->applied == aspen::Applied::NO ? ASPEN_APPLIED_NO : ASPEN_APPLIED_MAYBE;
}

int32_t aspen_error_code(const char* name) {
  if (name == nullptr) return -1;
  for (int32_t code = ASPEN_OK; code <= kErrorCount; ++code) {
    if (std::strcmp(aspen_error_name(code), name) == 0) return code;
  }
  return -1;
}

const char* aspen_error_reason(int32_t code, const char* message) {
  return message != nullptr ? aspen::reason_name(aspen::find_reason(aspen::Code{code}, message)) : "";
}

const char* aspen_error_type(const char* message, size_t* size) {
  const std::string_view type = aspen::exception_type(message != nullptr ? message : "");
  if (size != nullptr) *size = type.size();
  return type.empty() ? "" : &type.front();
}

int32_t aspen_limit_count(void) {
  return static_cast<int32_t>(std::size(kLimits));
}
uint64_t aspen_limit_get(int32_t limit) {
  return find_limit(limit) != nullptr ? find_limit(limit)->value : 0;
}
const char* aspen_limit_name(int32_t limit) {
  return find_limit(limit) != nullptr ? find_limit(limit)->name : "UNKNOWN";
}

void aspen_node_id_format(const uint8_t id[32], char text[53]) {
  if (id == nullptr || text == nullptr) return;
  aspen::NodeId node;
  std::memcpy(node.key.data(), id, node.key.size());
  std::memcpy(text, node.to_string().c_str(), aspen::NodeId::kTextSize + 1);
}

int32_t aspen_node_id_parse(const char* text, uint8_t id[32]) {
  if (text == nullptr || id == nullptr) return ASPEN_INVALID_ARGUMENT;
  auto node = aspen::NodeId::parse(text);
  if (!node) return ASPEN_INVALID_ARGUMENT;
  std::memcpy(id, node->key.data(), node->key.size());
  return ASPEN_OK;
}

uint8_t aspen_verify_signature(const char* node_id, const char* purpose, const void* data, size_t size,
                               const void* signature, size_t signature_size) {
  using aspen::capi::readable;
  if (node_id == nullptr || purpose == nullptr || !readable(data, size) ||
      !readable(signature, signature_size))
    return 0;
  aspen::crypto::initialize();
  const auto node = aspen::NodeId::parse(node_id);
  const aspen::Hash hash = aspen::crypto::statement_hash(purpose, {static_cast<const char*>(data), size});
  return node && aspen::crypto::verify(*node, aspen::hash_view(hash),
                                       {static_cast<const char*>(signature), signature_size});
}

int32_t aspen_ticket_inspect(const char* ticket, aspen_op_t** op) {
  if (op == nullptr) return ASPEN_INVALID_ARGUMENT;
  *op = nullptr;
  if (ticket == nullptr) return ASPEN_INVALID_ARGUMENT;
  aspen::crypto::initialize();
  auto state = aspen::capi::make_op(nullptr, 0, op);
  aspen::capi::OpResult result;
  // One that has expired can be read all the same.
  auto parsed = aspen::crypto::parse_ticket(ticket, 0);
  auto valid = aspen::crypto::parse_ticket(ticket, aspen::capi::program_env().wall_now());
  if (!valid) result.error = valid.error();
  if (parsed) {
    const aspen::crypto::Grant& invitation = parsed->chain.back();
    nlohmann::ordered_json json = {
        {"network_id", parsed->network.to_string()}, {"peers", nlohmann::ordered_json::array()},
        {"roles", nlohmann::ordered_json::array()},  {"prefix_hex", aspen::capi::to_hex(invitation.scope)},
        {"not_after_unix_ns", invitation.not_after}, {"version", aspen::crypto::format_version(*parsed)},
        {"allow", nlohmann::ordered_json::array()}};
    const aspen::crypto::Membership holder{
        .roles = invitation.roles, .scope = invitation.scope, .allow = invitation.allow};
    for (const auto& allow : holder.permissions()) json["allow"].push_back(format_allow(allow));
    json["tags"] = invitation.tags ? nlohmann::ordered_json(*invitation.tags) : nlohmann::ordered_json();
    json["id"] = aspen::revocation::ticket_id(*parsed);
    for (const auto& peer : parsed->peers) {
      json["peers"].push_back({{"node_id", peer.node.to_string()}, {"address", peer.address}});
    }
    if (invitation.roles & aspen::crypto::kRoleClient) json["roles"].push_back("client");
    if (invitation.roles & aspen::crypto::kRoleMember) json["roles"].push_back("member");
    result.text = json.dump(-1, ' ', false, nlohmann::ordered_json::error_handler_t::replace);
  }
  state->complete(std::move(result));
  return ASPEN_OK;
}
