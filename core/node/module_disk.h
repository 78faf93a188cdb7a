// The node's platform and directory, as its modules see them.
#pragma once

#include "core/group/platform.h"
#include "core/module/disk.h"

namespace aspen::node {

class ModuleDisk final : public module::Disk {
 public:
  // `home` is null on a client.
  ModuleDisk(Platform& platform, Home* home) : platform_(platform), home_(home) {}

  bool has_home() const override { return home_ != nullptr; }
  Result<std::unique_ptr<journal::Directory>> open_files(const std::string& name) override {
    return home_->open_files(name);
  }
  Result<std::unique_ptr<journal::Directory>> open_folder(const std::string& path) override {
    return platform_.open_folder(path, false);
  }
  std::unique_ptr<rt::Lane> open_lane() override { return platform_.open_lane(LaneUse::background); }
  uint64_t disk_bytes() const override { return home_ != nullptr ? home_->disk_bytes() : 0; }
  uint64_t free_bytes() const override { return home_ != nullptr ? home_->free_bytes() : 0; }

 private:
  Platform& platform_;
  Home* home_;
};

}  // namespace aspen::node
