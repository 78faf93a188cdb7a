// The modules' side of one backup: what they write, and what they leave out.
//
// Thread safety: none; the engine thread. The writer and the references are used on the lane.
#pragma once

#include "core/backup/backups.h"
#include "core/rt/offload.h"

namespace aspen::node {

class ModuleParts final : private module::Backup {
 public:
  // `complete`: the cut has every group.
  ModuleParts(rt::Lane& lane, BackupWriter& writer, BackupReferences& references, module::Cut& cut,
              const BackupOptions& options, bool complete)
      : lane_(lane),
        writer_(writer),
        references_(references),
        cut_(cut),
        options_(options),
        complete_(complete) {}

  void mark_inconsistent() override { consistent_ = false; }
  // Writes all parts after the store's, and declares what they lack. Errors: the modules'; UNAVAILABLE if a
  // complete backup lacks an object after all.
  rt::Task<Result<>> write_all(rt::Cx& cx, const module::ModuleSet& modules);

 private:
  bool stale() const override { return options_.stale; }
  bool links_outside() const override { return options_.outside_links; }
  bool leaves_out(const std::string& kind, const std::string& name) const override;
  uint32_t cluster_version() const override;
  rt::Task<Result<>> write(rt::Cx& cx, Bytes record) override;
  bool broken() const override { return broken_; }
  void omit(module::Omission omission) override { omitted_.push_back(std::move(omission)); }
  const module::References& references() const override { return references_.of(part_); }
  std::vector<uint64_t> captured() const override { return cut_.captured(); }
  rt::Task<Result<>> copy(rt::Cx& cx, uint64_t group) override;
  bool complete() const override { return complete_; }

  rt::Lane& lane_;
  BackupWriter& writer_;
  BackupReferences& references_;
  module::Cut& cut_;
  const BackupOptions& options_;
  const bool complete_;
  std::string part_;  // that is being written
  bool broken_ = false;
  bool consistent_ = true;
  std::vector<module::Omission> omitted_;
};

}  // namespace aspen::node
