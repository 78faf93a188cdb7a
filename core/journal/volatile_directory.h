// A directory in memory for data that may end with the process. Unlike MemoryDirectory it simulates no
// faults, and keeps one copy of each byte.
//
// Thread safety: one call at a time.
#pragma once

#include <map>

#include "core/journal/directory.h"

namespace aspen::journal {

class VolatileDirectory final : public Directory {
 public:
  Result<std::vector<std::string>> list() const override;
  Result<std::unique_ptr<File>> create(const std::string& name) override;
  Result<std::unique_ptr<File>> open(const std::string& name) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& name) override;
  Result<> sync() override { return {}; }

 private:
  std::map<std::string, std::shared_ptr<Bytes>> files_;
};

}  // namespace aspen::journal
