// Forced actions, operators' signatures and the audit log (docs/operating/administration.md).
// capi/api/admin.toml documents the operations.
//
// A caller only sends a request. The leader checks it and carries it out, so a modified client cannot skip
// the signatures or the audit entry.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/roles.h"
#include "core/modules/admin/types.h"

namespace aspen::daemon {
class Operator;
}
namespace aspen::module {
class Host;
}

namespace aspen::admin {

class Admin final : public module::Module, public module::Audit {
 public:
  Admin(const module::Context& context, module::Host& node, daemon::Operator& orders);
  ~Admin() override;

  std::vector<net::Subprotocol> subprotocols() override;
  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override;

  // These need the admin permission.
  rt::Task<Result<ForcedAction>> force(rt::Cx& cx, std::string action, std::string target,
                                       ForceOptions options);
  rt::Task<Result<ForcedAction>> submit(rt::Cx& cx, std::string request, std::vector<std::string> signatures,
                                        bool dry_run);
  rt::Task<Result<Operators>> operators(rt::Cx& cx);
  rt::Task<Result<std::vector<Entry>>> audit(rt::Cx& cx);
  rt::Task<Result<std::vector<ObjectInfo>>> objects(rt::Cx& cx, std::string prefix, std::string after_kind,
                                                    std::string after_name);
  rt::Task<Result<>> remove_object(rt::Cx& cx, std::string kind, std::string name);
  rt::Task<Result<>> protect(rt::Cx& cx, std::string prefix, std::string lock);

  // These use neither the network nor the store.
  module::Ordered<OperatorKey> generate_key();
  module::Ordered<ForcedAction> inspect(const std::string& request);
  module::Ordered<OperatorSignature> sign(const std::string& request, const std::string& secret);

  void note(const module::Caller& caller, Event event, std::move_only_function<void()> done) override;
  Result<> attach_entry(const module::Caller& caller, Event event, kv::Transaction& transaction) override;
  std::unique_ptr<node::Auditor> make_auditor() override;

 private:
  struct Parts;
  module::Host& node_;
  std::unique_ptr<Parts> parts_;
};

}  // namespace aspen::admin
