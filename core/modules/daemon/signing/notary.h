// Members attest claims about daemons, once they have checked them against the store.
//
// Thread safety: none; the engine thread.
#pragma once

#include "core/modules/daemon/services.h"

namespace aspen::daemon {

Subject subject_of(const Services& services, const std::string& name, const Stored& stored);
// Empty unless the daemon is signed.
std::string identity_of(const Services& services, const std::string& name, const Stored& stored);

// On a member. The Reply has an Attestation. Requires: the caller may use the daemon.
rt::Task<Result<Answer>> attest(rt::Cx& cx, Services& services, module::Caller caller, std::string name,
                                Attest request);

// Asks one member after the other. Errors: PERMISSION_DENIED; NOT_FOUND if the claim is not true.
rt::Task<Result<Attestation>> get_attested(rt::Cx& cx, Services& services, std::string name, Attest request);

}  // namespace aspen::daemon
