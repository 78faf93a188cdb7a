// A directory whose files are stored as the shards of an erasure code, in another directory. Any k of a
// file's shards restore it, so a backup that is spread over k+m disks survives the loss of m.
//
//   NAME.K+M.NUMBER   the piece; the file's size, 64 bits, little endian; the file's hash; and a hash of the
//                     shard's name and all that
//
// The last hash exposes a damaged or renamed shard, and the file's hash one from another backup.
//
// Like a TarDirectory, it keeps a new file in memory until the next one is created, or until sync(), and can
// rename it only until then. open() decodes the whole file.
// Thread safety: none. Blocks.
#pragma once

#include <set>

#include "core/journal/directory.h"
#include "core/module/erasure_code.h"

namespace aspen::node {

class CodedDirectory final : public journal::Directory {
 public:
  CodedDirectory(std::unique_ptr<journal::Directory> below, module::ErasureCode code, std::string path)
      : below_(std::move(below)), code_(code), path_(std::move(path)) {}

  // The code that most of these files are shards of, if any.
  static std::optional<module::ErasureCode> code_of(const std::vector<std::string>& names);
  const module::ErasureCode& code() const { return code_; }
  // The shards that open() has found missing or damaged.
  const std::set<std::string>& unusable() const { return unusable_; }

  Result<std::vector<std::string>> list() const override;
  Result<std::unique_ptr<journal::File>> create(const std::string& name) override;
  // Errors: CORRUPT with too few good shards.
  Result<std::unique_ptr<journal::File>> open(const std::string& name) override;
  Result<> rename(const std::string& from, const std::string& to) override;
  Result<> remove(const std::string& name) override;
  Result<> sync() override;

 private:
  Result<> emit();
  // Without its last hash.
  Result<Bytes> read_shard(const std::string& file);

  std::unique_ptr<journal::Directory> below_;
  const module::ErasureCode code_;
  const std::string path_;  // for messages
  std::string pending_name_;
  std::shared_ptr<Bytes> pending_;
  std::set<std::string> unusable_;
};

}  // namespace aspen::node
