#include "core/node/modules.h"

#include "core/modules/blob/blobs.h"
#include "core/modules/bus/buses.h"
#include "core/modules/channel/channels.h"
#include "core/modules/collections/collections.h"
#include "core/modules/collections/registry.h"
#include "core/modules/coord/locks.h"
#include "core/modules/coord/numbers.h"
#include "core/modules/daemon/daemons.h"
#include "core/modules/eventlog/event_logs.h"
#include "core/modules/fleet/fleet.h"
#include "core/modules/jobs/jobs.h"
#include "core/modules/mesh/mesh.h"
#include "core/modules/projection/folds.h"
#include "core/modules/queue/queues.h"
#include "core/modules/relay/relays.h"
#include "core/modules/rpc/rpc.h"
#include "core/node/node.h"

namespace aspen::node {

Result<> add_modules(module::ModuleSet& modules, const module::Context& context, const NodeOptions& options,
                     bool reopened) {
  const bool wants_to_be_found = !options.tags.empty() || !options.capabilities.empty() ||
                                 options.network.relay || !options.listen.empty() ||
                                 !options.advertise.empty();
  mesh::Options described{options.tags, wants_to_be_found, options.mode != Mode::client,
                          options.capabilities};
  if (!options.hardware.empty())
    described.capabilities.insert(described.capabilities.begin(), options.hardware);
  ASPEN_TRY(auto made, mesh::Mesh::make(context, described));
  mesh::Mesh& mesh = modules.add(std::move(made));
  ASPEN_TRY(auto relays, relay::Relays::make(context, mesh, options.network));
  modules.add(std::move(relays));
  channel::Channels& channels = modules.add(channel::Channels::make(
      context, mesh, {options.mode != Mode::client, reopened && options.mode != Mode::embedded}));
  modules.add(std::make_unique<bus::Buses>(context, modules.get<eventlog::EventLogs>()));
  rpc::Rpc& rpc = modules.add(rpc::Rpc::make(context, mesh));
  blob::Blobs& blobs = modules.add(blob::Blobs::make(context, mesh, channels, rpc, options.blob_chunk_bytes));
  coord::Client& steps = modules.add(coord::Client::make(context));
  modules.add(std::make_unique<coord::Queues>(context, steps, options.mode != Mode::client));
  modules.add(std::make_unique<collections::Collections>(context, steps));
  modules.add(std::make_unique<collections::Registry>(context, steps));
  modules.add(coord::Locks::make(context, steps));
  modules.add(std::make_unique<coord::Numbers>(steps));
  modules.add(std::make_unique<projection::Folds>(context, modules.get<eventlog::EventLogs>()));
  modules.add(std::make_unique<jobs::Jobs>(context, steps, blobs,
                                           jobs::Jobs::Options{options.tags, options.mode != Mode::client}));
  daemon::Daemons& daemons = modules.add(daemon::Daemons::make(context, mesh, channels));
  modules.add(std::make_unique<daemon::Fleet>(daemons));
  return {};
}

}  // namespace aspen::node
