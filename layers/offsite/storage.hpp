// Named objects under a path of a bucket, or in a folder.
//
// A write is atomic and durable. Later reads and listings see it. Thread safety: full.
#pragma once

#include "layers/offsite/profile.hpp"

namespace offsite {

struct Listed {
  string name;
  uint64_t bytes = 0;
  int64_t modified_ms = 0;  // by the storage's clock
};

struct Range {
  uint64_t offset = 0;
  uint64_t length = 0;  // not 0
};

enum class IfPresent : uint8_t { kReplace, kKeep };

class Storage {
 public:
  virtual ~Storage() = default;

  // Both give nothing only if the object is known to be missing. A range is cut at the object's end.
  virtual std::optional<string> get(const Stop& stop, const string& name, std::optional<Range> range) = 0;
  virtual std::optional<uint64_t> size(const Stop& stop, const string& name) = 0;

  virtual void put(const Stop& stop, const string& name, string_view bytes, IfPresent if_present) = 0;
  // The object may be missing.
  virtual void remove(const Stop& stop, const string& name) = 0;
  // The objects in `folder`, which ends in a slash, in any order. Their names lack the folder.
  virtual std::vector<Listed> list(const Stop& stop, const string& folder) = 0;
};

struct Location {
  // s3://BUCKET/PATH, file:///PATH or a path. Any other URL is refused.
  static Location parse(const string& text);
  string text() const;
  string last_part() const;

  string bucket;  // empty for a folder
  string path;    // absolute for a folder; has no slash at its end
};

// Whether it is relative UTF-8, without control characters and without parts that are empty, `.` or `..`.
bool is_plain_path(const string& path);

// It is called again when the server refuses the credentials, because they may have been rotated.
using LoadProfile = std::function<Profile()>;

// `create` makes a missing folder, but not its parent and not a bucket.
std::unique_ptr<Storage> open_storage(const Location& location, const LoadProfile& load, bool create);
std::unique_ptr<Storage> open_folder(const string& path, bool create);
std::unique_ptr<Storage> open_bucket(const Location& location, const LoadProfile& load);

}  // namespace offsite
