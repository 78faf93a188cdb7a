// Writes imported keys in batches. A key that has the value already is left alone, so an import can be
// repeated.
#pragma once

#include <aspen/node.hpp>

#include "layers/import/etcd_dump.hpp"

namespace layers::etcd {

struct WriteOptions {
  std::string prefix;
  aspen::Duration lease_ttl{};  // 0: keys with a lease are skipped
  bool overwrite = false;
  aspen::Duration timeout{};  // of each request
};

struct Counts {
  uint64_t imported = 0;
  uint64_t unchanged = 0;
  uint64_t with_ttl = 0;  // of the imported
  std::map<std::string, uint64_t> skipped{{"differs", 0}, {"leased", 0}, {"reserved", 0}, {"too_large", 0}};
};

class Writer {
 public:
  using Skipped = std::function<void(const std::string& key, const std::string& reason)>;

  Writer(aspen::Node node, WriteOptions options, Skipped skipped)
      : node_(std::move(node)), options_(std::move(options)), skipped_(std::move(skipped)) {}

  void add(Record record);
  void flush();
  const Counts& counts() const { return counts_; }

 private:
  struct Pending {
    Record record;
    uint64_t replaces = 0;  // the revision of the key in the store; 0: it is absent
    size_t replaced_bytes = 0;
  };

  void skip(const std::string& key, const std::string& reason);
  // Writes the pending keys that fit one transaction. False if a key or the lease has changed meanwhile.
  bool write();
  void compare_with_store();

  const aspen::Node node_;
  const WriteOptions options_;
  const Skipped skipped_;
  std::vector<Pending> pending_;
  size_t pending_bytes_ = 0;
  uint64_t lease_ = 0;  // of the pending keys
  Counts counts_;
};

}  // namespace layers::etcd
