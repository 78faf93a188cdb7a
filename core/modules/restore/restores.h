// Restores a backup into members that run: one store or log (object_restore.h), or a whole cluster
// (founding.h). Until a cluster is whole, its members refuse all clients but administrators'.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/module/disk.h"
#include "core/modules/restore/protocol.h"

namespace aspen::module {
class Host;
}

namespace aspen::restore {

struct Catalogs;
class Source;

// capi/api/restore.toml documents the fields.
struct Restored {
  WallNs time = 0;
  uint64_t logs = 0;
  uint64_t blobs = 0;
  std::vector<std::string> omitted = {};
};

class Restores final : public module::Module {
 public:
  Restores(const module::Context& context, module::Host& node) : context_(context), node_(node) {}

  rt::Task<Result<Restored>> restore_store(rt::Cx& cx, std::string name, std::string backup,
                                           std::string new_name);
  rt::Task<Result<Restored>> restore_log(rt::Cx& cx, std::string name, std::string backup,
                                         std::string new_name);

  // As far as this member's replica of the default store has it.
  std::optional<Founding> founding() const;
  // Errors: UNAVAILABLE, with what the restore waits for.
  Result<> check_whole() const;
  // For Amendment::on_chunk. It saves spread() a second pass over the default store.
  std::function<Result<>(BytesView)> collect_catalogs();
  // On a founder whose cluster is not whole yet: sends the rest of the backup. If other members are expected,
  // it does so in the background, until it succeeds. Other members with the backup stand by to take over.
  rt::Task<Result<>> spread(rt::Cx& cx);
  // Gives a cluster that was never restored or backed up the id of its history, if it can be written to.
  rt::Task<Result<>> name_history(rt::Cx& cx);

  std::vector<net::Subprotocol> subprotocols() override;
  rt::Task<Result<>> start(rt::Cx& cx) override;
  rt::Task<Result<>> stop(rt::Cx& cx) override;
  module::Counters status() const override { return {}; }
  void connection_began(net::Connection& connection) override;
  // Its one record lists the members.
  rt::Task<Result<>> back_up(rt::Cx& cx, module::Backup& backup) override;

 private:
  rt::Lane& lane();
  void accept(net::Stream& stream);
  rt::Task<Result<>> see_through(rt::Cx& cx);
  rt::Task<Result<>> await_turn(rt::Cx& cx);
  rt::Task<Result<>> open_source(rt::Cx& cx, Source& source);
  rt::Task<Result<>> try_to_spread(rt::Cx& cx);
  rt::Task<Result<>> save(rt::Cx& cx, bool done, std::string waiting);

  const module::Context context_;
  module::Host& node_;
  module::TaskSet tasks_{context_.background, "the node is closing"};
  std::unique_ptr<rt::Lane> lane_;
  std::optional<Founding> own_;  // as this member has read or written it last
  std::shared_ptr<Catalogs> catalogs_;
  size_t transfers_ = 0;
};

}  // namespace aspen::restore
