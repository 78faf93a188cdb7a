// The losses of a salvage, and the folder into which it moves the damaged files.
//
// A second salvage no longer sees what an interrupted one has mended. So the losses are saved before each
// folder is replaced, and the next salvage goes on with them.
//
// Thread safety: none. Blocks on the disk.
#pragma once

#include "core/base/error.h"
#include "core/base/time.h"
#include "core/module/backup.h"

namespace aspen::node {

class SalvageReport {
 public:
  SalvageReport(std::string directory, WallNs now);

  void omit(module::Omission one);
  const std::vector<module::Omission>& omitted() const { return omitted_; }

  // A new, empty folder among those that are set aside. `name` is relative to the member's directory.
  Result<std::string> make_folder(const std::string& name) const;
  // That folder and the member's change places.
  Result<> put_in_place(const std::string& name);
  // The text of aspen_salvage.
  Result<std::string> finish();

 private:
  Result<> save() const;
  std::string json() const;

  const std::string directory_;
  const std::string aside_;
  const std::string unfinished_ = directory_ + "/damaged/unfinished.json";
  std::vector<module::Omission> omitted_;
  bool has_replaced_ = false;
};

}  // namespace aspen::node
