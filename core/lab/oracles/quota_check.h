// What quotas must say, counted anew from the records that the log has made.
//
// Thread safety: none.
#pragma once

#include "core/lab/oracles/committed_model.h"

namespace aspen::lab {

// By prefix, as they were right after the revision. How far each was counted then is as `told`.
std::vector<kv::Quota> quotas_at(const CommittedModel& committed, uint64_t revision,
                                 const std::vector<kv::Quota>& told);

// How quotas that were told, or are stored, differ from what they were; empty: they do not.
std::string compare_quotas(const std::vector<kv::Quota>& told, const std::vector<kv::Quota>& expected);

// Which of these changes, with what was set among `done`, let the keys or bytes of a prefix grow to more than
// its quota then; empty: none. One that is being counted allows all.
std::string check_growth(const std::map<uint64_t, kv::ChangeSet>& changes,
                         const std::vector<CommittedModel::Done>& done);

}  // namespace aspen::lab
