// The values that programs exchange with folds and models. capi/api/fold.toml documents each field.
#pragma once

#include <string>
#include <vector>

#include "core/base/bytes.h"
#include "core/base/time.h"

namespace aspen::projection {

struct FoldOptions {
  std::string checkpoint = {};
  DurationNs checkpoint_interval = 0;
  uint64_t start = 0;
  bool skip_errors = false;
  uint64_t log_id = 0;
};

enum class WorkKind : uint8_t { restore = 1, apply = 2, snapshot = 3 };

struct Work {
  uint64_t id = 0;
  WorkKind kind = WorkKind::apply;
  uint64_t offset = 0;
  WallNs time = 0;
  Bytes data = {};
  uint64_t log_id = 0;
};

// A position is the offset of the first record that is not folded.
struct State {
  uint64_t position = 0;
  Bytes data = {};
};

struct FoldInfo {
  uint64_t position = 0;
  uint64_t checkpoint_position = 0;
  uint64_t skipped = 0;
  std::string skip_reason = {};
  std::string failure = {};
  std::string checkpoint_error = {};
};

enum class ModelKind : uint8_t { tasks = 0, memories = 1 };

// A task or a memory.
struct Item {
  std::string id;
  std::string text = {};  // the title or the content
  std::vector<std::string> tags = {};
  std::string source = {};
  bool marked = false;  // completed or pinned
  uint64_t created_us = 0;
  uint64_t updated_us = 0;
  bool removed = false;  // only in a watch
};

enum class Action : uint8_t { create = 0, update = 1, remove = 2 };
enum class Mark : uint8_t { any = 0, yes = 1, no = 2 };
enum class Order : uint8_t { created = 0, updated = 1, id = 2 };

struct WriteOptions {
  bool has_text = false;
  std::string text = {};
  bool has_tags = false;
  std::vector<std::string> tags = {};
  bool has_source = false;
  std::string source = {};
  Mark mark = Mark::any;
};

// An item matches if it meets every condition that is not 0 or empty.
struct Query {
  std::vector<std::string> ids = {};
  std::string contains = {};
  std::vector<std::string> tags = {};
  std::vector<std::string> any_tags = {};
  std::string source = {};
  Mark mark = Mark::any;
  uint64_t created_since_us = 0;
  uint64_t created_before_us = 0;
  uint64_t updated_since_us = 0;
  uint64_t updated_before_us = 0;
  Order order = Order::created;
  bool reverse = false;
  uint32_t limit = 0;
  uint64_t position = 0;
  bool local = false;
};

struct Count {
  uint64_t count = 0;
};

}  // namespace aspen::projection
