// Gives a job of `aspen worker` the rights that it was submitted with, and nothing else of the worker's.
//
// The engine has checked the permissions and the secrets. The paths are checked here.
#pragma once

#include <thread>

#include "tools/support/mesh_client.h"
#include "tools/support/sandbox.h"

namespace aspen::tools {

// What all confined jobs of a worker have in common.
struct Confinement {
  std::string store;
  std::vector<std::string> ticket_files;  // of the worker, and those that its --env names
  aspen_node_t* node = nullptr;
  aspen_jobs_worker_t* worker = nullptr;
};

Confinement make_confinement(const Common& common, const std::vector<std::string>& environment);
// Errors: kUsage if every job could read the tickets of the others.
Result<> check_tickets_hidden(const SandboxPermissions& permissions);
// Deletes the ticket files that killed workers have left.
void remove_stale_tickets();
// Errors: UNSUPPORTED, with the reason why this worker must take no job with rights.
Result<> check_can_confine(const Confinement& confinement, SandboxPermissions permissions);

// Thread safety: none. The ticket is renewed on a thread of its own until this is destroyed.
class JobRights {
 public:
  JobRights(const Confinement& confinement, const aspen_jobs_request_t& request);
  ~JobRights();
  JobRights(const JobRights&) = delete;
  JobRights& operator=(const JobRights&) = delete;

  // Narrows both, which were the worker's. Errors: BAD_REQUEST if no retry can help.
  Result<> apply(SandboxPermissions& permissions, SandboxCommand& command);

 private:
  Result<> add_secret(const std::string& secret, SandboxCommand& command) const;
  Result<> add_ticket(SandboxPermissions& permissions, SandboxCommand& command);
  Result<> write_ticket() const;
  void renew_ticket(const std::stop_token& stop) const;

  const Confinement& confinement_;
  const uint64_t token_;
  const bool has_permissions_, inherits_;
  const std::vector<std::string> secrets_, paths_;
  std::string directory_;  // of the ticket
  std::jthread renewer_;
};

}  // namespace aspen::tools
