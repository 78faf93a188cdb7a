#include "core/store/tree.h"

#include <algorithm>
#include <bit>
#include <cstring>

#include "core/base/assert.h"
#include "core/base/mutant.h"

namespace aspen::store {
namespace {

constexpr size_t kWidth = 32;           // rows, or children, of a node
constexpr size_t kCommonMax = 44;       // bytes of what its keys begin with
constexpr size_t kRowAheadBytes = 384;  // of the row that a cursor comes to next

size_t common_size(BytesView a, BytesView b) {
  const size_t most = std::min({a.size(), b.size(), kCommonMax});
  return static_cast<size_t>(
      std::mismatch(a.begin(), a.begin() + static_cast<ptrdiff_t>(most), b.begin()).first - a.begin());
}

// The first head that is not below this one. Without a branch that the processor would have to guess.
size_t first_from(const uint64_t* heads, size_t count, uint64_t head) {
  const uint64_t* from = heads;
  for (; count > 1; count -= count / 2) from += from[count / 2 - 1] < head ? count / 2 : 0;
  return static_cast<size_t>(from - heads) + (count == 1 && *from < head ? 1 : 0);
}

// The eight bytes from there on, in the order of keys; zeros where there are none.
uint64_t head_of(BytesView key, size_t from) {
  uint64_t head = 0;
  if (key.size() >= from + sizeof head) {
    std::memcpy(&head, key.data() + from, sizeof head);
  } else if (key.size() > from) {
    std::memcpy(&head, key.data() + from, key.size() - from);
  }
  return std::endian::native == std::endian::little ? __builtin_bswap64(head) : head;
}

}  // namespace

struct Tree::Node {
  explicit Node(uint8_t level) : level(level) {}

  std::atomic<uint32_t> holders = 1;
  const uint8_t level;  // 0: a leaf
  uint8_t count = 0;
  uint8_t common_size = 0;
  char common[kCommonMax];  // what all keys begin with
  uint64_t heads[kWidth];
  // A leaf's rows. Of another node, for each child a key that is not above those in it, and above those in
  // the one before.
  const Row* rows[kWidth];

  Node** children() { return reinterpret_cast<Node**>(this + 1); }
  Node* const* children() const { return reinterpret_cast<Node* const*>(this + 1); }
  BytesView key(size_t at) const { return rows[at]->key(); }
};

namespace {

using Node = Tree::Node;

struct Place {
  size_t at;  // of the first key that is not below
  bool exact;
};

size_t node_bytes(size_t level) {
  return sizeof(Node) + (level > 0 ? kWidth * sizeof(Node*) : 0);
}

// A large tree is mostly outside the processor's caches. What is asked for together arrives together, instead
// of one line after the other as a search comes to it.
void prefetch(const void* block, size_t size) {
  constexpr size_t kLine = 64;
  for (size_t at = 0; at < size; at += kLine) __builtin_prefetch(static_cast<const char*>(block) + at);
}

Node* prefetched(const Node& parent, size_t at) {
  prefetch(parent.children()[at], node_bytes(parent.level - 1u));
  return parent.children()[at];
}

void prefetch_rows(const Node& node) {
  for (size_t i = 0; i < node.count; ++i) __builtin_prefetch(node.rows[i]);
}

Node* make_node(uint8_t level) {
  void* block = ::operator new(node_bytes(level));
  return new (block) Node(level);
}

void hold(Node* node) {
  node->holders.fetch_add(1, std::memory_order_relaxed);
}

void release(Node* node) {
  const bool last = node->holders.load(std::memory_order_acquire) == 1 ||
                    node->holders.fetch_sub(1, std::memory_order_acq_rel) == 1;
  if (!last) return;
  prefetch_rows(*node);
  for (size_t i = 0; i < node->count; ++i) {
    node->rows[i]->release();
    if (node->level > 0) release(prefetched(*node, i));
  }
  node->~Node();
  ::operator delete(node);
}

// Makes the node nobody else's.
Node& own(Node*& slot) {
  if (slot->holders.load(std::memory_order_acquire) == 1 || ASPEN_MUTANT("store-tree-changes-copies")) {
    return *slot;
  }
  Node* copy = make_node(slot->level);
  copy->count = slot->count;
  copy->common_size = slot->common_size;
  std::memcpy(copy->common, slot->common, slot->common_size);
  std::copy_n(slot->heads, slot->count, copy->heads);
  std::copy_n(slot->rows, slot->count, copy->rows);
  for (size_t i = 0; i < slot->count; ++i) slot->rows[i]->hold();
  if (slot->level > 0) {
    std::copy_n(slot->children(), slot->count, copy->children());
    for (size_t i = 0; i < slot->count; ++i) hold(slot->children()[i]);
  }
  release(slot);
  return *(slot = copy);
}

Place find_place(const Node& node, BytesView key) {
  const int order = key.substr(0, node.common_size).compare({node.common, node.common_size});
  if (order != 0) return {order < 0 ? 0u : node.count, false};
  const uint64_t head = head_of(key, node.common_size);
  size_t first = first_from(node.heads, node.count, head);
  size_t last = first;
  while (last < node.count && node.heads[last] == head) ++last;
  // The last one first: keys that begin alike for so long mostly end in a number that rises.
  for (size_t middle = last - 1; first < last; middle = (first + last) / 2) {
    const int order = node.key(middle).compare(key);
    if (order == 0) return {middle, true};
    order < 0 ? first = middle + 1 : last = middle;
  }
  return {first, false};
}

// Requires: not a leaf.
size_t child_of(const Node& node, BytesView key) {
  const Place place = find_place(node, key);
  return place.exact || place.at == 0 ? place.at : place.at - 1;
}

void set_common(Node& node) {
  const BytesView first = node.key(0);
  const size_t size = common_size(first, node.key(node.count - 1u));
  node.common_size = static_cast<uint8_t>(size);
  std::memcpy(node.common, first.data(), size);
  for (size_t i = 0; i < node.count; ++i) node.heads[i] = head_of(node.key(i), size);
}

template <typename T>
void insert_at(T* items, size_t count, size_t at, T item) {
  std::memmove(items + at + 1, items + at, (count - at) * sizeof(T));
  items[at] = item;
}

template <typename T>
void remove_at(T* items, size_t count, size_t at, size_t removed) {
  std::memmove(items + at, items + at + removed, (count - at - removed) * sizeof(T));
}

// Requires: there is room.
void insert_at(Node& node, size_t at, const Row* row, Node* child) {
  const bool between = at > 0 && at < node.count;
  insert_at(node.heads, node.count, at, head_of(row->key(), node.common_size));
  insert_at(node.rows, node.count, at, row);
  if (node.level > 0) insert_at(node.children(), node.count, at, child);
  ++node.count;
  if (between) return;  // it begins as its neighbours do
  const size_t size = common_size(node.key(0), node.key(node.count - 1u));
  if (size != node.common_size) set_common(node);
}

void remove_at(Node& node, size_t at, size_t removed = 1) {
  remove_at(node.heads, node.count, at, removed);
  remove_at(node.rows, node.count, at, removed);
  if (node.level > 0) remove_at(node.children(), node.count, at, removed);
  node.count = static_cast<uint8_t>(node.count - removed);
}

// A key above all of `below` and not above the others.
RowPtr key_between(BytesView below, BytesView others) {
  const auto [end, ignored] = std::ranges::mismatch(others, below);
  return Row::make(others.substr(0, static_cast<size_t>(end - others.begin()) + 1), {});
}

// What a node that was full has given away, to stand after it.
struct Split {
  RowPtr lowest;
  Node* node = nullptr;
};

Split insert(Node& node, size_t at, const Row* row, Node* child) {
  if (node.count < kWidth) {
    insert_at(node, at, row, child);
    return {};
  }
  // Rows that come in order leave full nodes behind.
  const size_t kept = at == kWidth ? kWidth : kWidth / 2;
  const size_t given = kWidth - kept;
  if (given > 0) prefetch_rows(node);
  Node* right = make_node(node.level);
  std::copy_n(node.rows + kept, given, right->rows);
  if (node.level > 0) std::copy_n(node.children() + kept, given, right->children());
  right->count = static_cast<uint8_t>(given);
  node.count = static_cast<uint8_t>(kept);
  if (given > 0) {
    set_common(*right);
    set_common(node);
  }
  if (at > kept || given == 0) {
    insert_at(*right, at - kept, row, child);
  } else {
    insert_at(node, at, row, child);
  }
  if (node.level == 0) return {key_between(node.key(node.count - 1u), right->key(0)), right};
  right->rows[0]->hold();
  return {RowPtr(right->rows[0]), right};
}

// `row` becomes the one that it replaces.
Split put(Node*& slot, RowPtr& row, size_t& size_bytes) {
  Node& node = own(slot);
  const Place place = find_place(node, row->key());
  if (node.level == 0) {
    size_bytes += row->size_bytes();
    if (!place.exact) return insert(node, place.at, row.take(), nullptr);
    row = RowPtr(std::exchange(node.rows[place.at], row.take()));
    size_bytes -= row->size_bytes();
    return {};
  }
  if (place.at == 0 && !place.exact) {
    std::exchange(node.rows[0], Row::make(row->key(), {}).take())->release();
    set_common(node);
  }
  const size_t at = place.exact || place.at == 0 ? place.at : place.at - 1;
  prefetched(node, at);
  Split split = put(node.children()[at], row, size_bytes);
  if (split.node == nullptr) return {};
  return insert(node, at + 1, split.lowest.take(), split.node);
}

size_t size_of(const Node& node) {
  size_t size = 0;
  for (size_t i = 0; i < node.count; ++i) {
    size += node.level > 0 ? size_of(*node.children()[i]) : node.rows[i]->size_bytes();
  }
  return size;
}

void drop_children(Node& node, size_t at, size_t count, size_t& size_bytes) {
  for (size_t i = at; i < at + count; ++i) {
    if (node.level == 0) size_bytes -= node.rows[i]->size_bytes();
    node.rows[i]->release();
    if (node.level == 0) continue;
    if (Node* child = node.children()[i]) {
      size_bytes -= size_of(*child);
      release(child);
    }
  }
  remove_at(node, at, count);
}

void give_up_if_empty(Node*& slot) {
  if (slot->count == 0) release(std::exchange(slot, nullptr));
}

// The slot is null when nothing is left.
void erase_range(Node*& slot, BytesView start, BytesView end, size_t& size_bytes) {
  Node& node = own(slot);
  const size_t last = end.empty() ? node.count : find_place(node, end).at;  // all from here on are above
  if (node.level == 0) {
    const size_t first = find_place(node, start).at;
    drop_children(node, first, last - first, size_bytes);
    return give_up_if_empty(slot);
  }
  for (size_t i = last; i-- > child_of(node, start);) {
    const bool ends_before = i + 1 < last || end.empty() || (i + 1 < node.count && node.key(i + 1) <= end);
    const bool whole = ends_before && node.key(i) >= start;
    if (!whole) erase_range(node.children()[i], start, end, size_bytes);
    if (whole || node.children()[i] == nullptr) drop_children(node, i, 1, size_bytes);
  }
  give_up_if_empty(slot);
}

}  // namespace

Tree::Tree(const Tree& other) : root_(other.root_), size_bytes_(other.size_bytes_) {
  if (root_ != nullptr) hold(root_);
}

Tree::Tree(Tree&& other) noexcept
    : root_(std::exchange(other.root_, nullptr)), size_bytes_(std::exchange(other.size_bytes_, 0)) {}

Tree& Tree::operator=(Tree other) noexcept {
  std::swap(root_, other.root_);
  std::swap(size_bytes_, other.size_bytes_);
  return *this;
}

Tree::~Tree() {
  if (root_ != nullptr) release(root_);
}

bool Tree::shared() const {
  return root_ != nullptr && root_->holders.load(std::memory_order_acquire) > 1;
}

const Row* Tree::find(BytesView key) const {
  if (root_ == nullptr) return nullptr;
  const Node* node = root_;
  while (node->level > 0) node = prefetched(*node, child_of(*node, key));
  const Place place = find_place(*node, key);
  return place.exact ? node->rows[place.at] : nullptr;
}

RowPtr Tree::put(RowPtr row) {
  if (root_ == nullptr) root_ = make_node(0);
  Split split = store::put(root_, row, size_bytes_);
  if (split.node == nullptr) return row;
  Node* root = make_node(static_cast<uint8_t>(root_->level + 1));
  root->rows[0] = root_->level > 0 ? root_->rows[0] : Row::make(root_->key(0), {}).take();
  if (root_->level > 0) root->rows[0]->hold();
  root->children()[0] = std::exchange(root_, root);
  root->count = 1;
  set_common(*root);
  insert_at(*root, 1, split.lowest.take(), split.node);
  return row;
}

void Tree::erase(BytesView key) {
  if (find(key) == nullptr) return;
  store::erase_range(root_, key, Bytes(key) + '\0', size_bytes_);
  drop_thin_root();
}

void Tree::erase_range(BytesView start, BytesView end) {
  if (root_ == nullptr || (!end.empty() && start >= end)) return;
  store::erase_range(root_, start, end, size_bytes_);
  drop_thin_root();
}

void Tree::drop_thin_root() {
  while (root_ != nullptr && root_->level > 0 && root_->count == 1) {
    Node* child = root_->children()[0];
    hold(child);
    release(std::exchange(root_, child));
  }
}

void TreeCursor::seek(BytesView key) {
  depth_ = 0;
  const Node* node = tree_.root_;
  if (node == nullptr) return;
  for (; node->level > 0; node = node->children()[path_[depth_ - 1].at]) {
    path_[depth_++] = {node, child_of(*node, key)};
  }
  path_[depth_++] = {node, find_place(*node, key).at};
  if (path_[depth_ - 1].at == node->count) leave_leaf(true);
}

void TreeCursor::seek_for_prev(BytesView key) {
  seek(key);
  if (!valid()) return seek_to_last();
  if (row().key() != key) prev();
}

void TreeCursor::seek_to_last() {
  depth_ = 0;
  if (tree_.root_ != nullptr) descend(tree_.root_, true);
}

void TreeCursor::next() {
  Step& step = path_[depth_ - 1];
  if (++step.at == step.node->count) return leave_leaf(true);
  if (step.at + 1 < step.node->count) {
    const Row* ahead = step.node->rows[step.at + 1];
    prefetch(ahead, std::min(ahead->size_bytes(), kRowAheadBytes));
  }
}

void TreeCursor::prev() {
  Step& step = path_[depth_ - 1];
  if (step.at == 0) return leave_leaf(false);
  --step.at;
}

const Row& TreeCursor::row() const {
  const Step& step = path_[depth_ - 1];
  return *step.node->rows[step.at];
}

RowPtr TreeCursor::row_ptr() const {
  row().hold();
  return RowPtr(&row());
}

void TreeCursor::descend(const Node* node, bool to_last) {
  for (;; node = node->children()[path_[depth_ - 1].at]) {
    ASPEN_ASSERT(depth_ < kHeightMax);
    path_[depth_++] = {node, to_last ? node->count - 1u : 0};
    if (node->level == 0) return prefetch_rows(*node);
  }
}

void TreeCursor::leave_leaf(bool forward) {
  while (--depth_ > 0) {
    Step& step = path_[depth_ - 1];
    if (forward ? step.at + 1 == step.node->count : step.at == 0) continue;
    step.at += forward ? 1 : -1;
    return descend(prefetched(*step.node, step.at), !forward);
  }
}

}  // namespace aspen::store
