#include "lease.h"

#include <aspen.h>

#include "c_call.h"
#include "result.h"

namespace {

// leaseKeep(node, tag, timeoutNs, consistency, lease): settles when the keeping ends
Napi::Value keep(Info info) {
  auto call = Call::from(info);
  if (!call) return type_error(info.Env(), "leaseKeep: arguments");
  uint64_t lease = get_uint64(info[4]);
  return Instance::of(info.Env())
      .background(call->handle, call->tag, convert_nothing,
                  [&](aspen_node_t* node, aspen_cq_t* queue, uint64_t tag, aspen_op_t** op) {
                    return aspen_lease_keep(node, lease, queue, tag, op);
                  });
}

// leaseDropKeep(node, lease)
Napi::Value drop_keep(Info info) {
  const HandlePtr* handle = get_handle(info[0]);
  if (handle == nullptr) return type_error(info.Env(), "leaseDropKeep: node");
  if ((*handle)->node != nullptr) aspen_lease_drop_keep((*handle)->node, get_uint64(info[1]));
  return info.Env().Undefined();
}

}  // namespace

void add_lease_functions(Napi::Object exports) {
  add_call<aspen_lease_grant, convert_leases, get_integer>(exports, "leaseGrant");          // ttlNs
  add_call<aspen_lease_revoke, convert_leases, get_uint64>(exports, "leaseRevoke");         // lease
  add_call<aspen_lease_keep_alive, convert_leases, get_uint64>(exports, "leaseKeepAlive");  // lease
  // (lease, key)
  add_call<aspen_lease_attach, convert_write, get_uint64, get_bytes>(exports, "leaseAttach");
  // (lease, continuation)
  add_call<aspen_lease_info, convert_leases, get_uint64, get_bytes_or_null>(exports, "leaseInfo");
  add_call<aspen_lease_list, convert_leases, get_uint64>(exports, "leaseList");  // after
  add_function(exports, "leaseKeep", keep);
  add_function(exports, "leaseDropKeep", drop_keep);
}
