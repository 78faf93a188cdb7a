// Stands in for the encoding below the codec. Every number takes eight bytes, so that the size of a message
// does not depend on symbolic values. The codec and the bounds in each message's fields() are the real ones.
#pragma once

#include <array>
#include <cstring>
#include <optional>
#include <vector>

#include "core/base/bytes.h"
#include "core/base/error.h"

namespace aspen::wire {

class Writer {
 public:
  void u64(uint64_t value) { append(&value, sizeof value); }
  void boolean(bool value) { u64(value); }
  void fixed(BytesView value) { append(value.data(), value.size()); }
  void bytes(BytesView value) {
    u64(value.size());
    fixed(value);
  }
  void text(BytesView value, size_t /*max*/) { bytes(value); }
  void begin(uint64_t kind) { u64(kind); }
  void end() {}
  Bytes take() { return {out_, size_}; }

 private:
  void append(const void* data, size_t size) {
    std::memcpy(out_ + size_, data, size);
    size_ += size;
  }

  char out_[256];
  size_t size_ = 0;
};

class Reader {
 public:
  explicit Reader(BytesView input) : next_(input.data()), end_(next_ + input.size()) {}

  uint64_t u64() {
    uint64_t value = 0;
    std::memcpy(&value, take(sizeof value), sizeof value);
    return value;
  }
  uint64_t u64_max(uint64_t max, const char* /*what*/) {
    const uint64_t value = u64();
    if (value > max) ok_ = false;
    return value;
  }
  bool boolean() { return u64() != 0; }
  BytesView fixed(size_t size) { return {take(size), size}; }
  BytesView bytes(size_t max, const char* what) { return fixed(u64_max(max, what)); }
  BytesView text(size_t max, const char* what) { return bytes(max, what); }
  size_t count(size_t max, const char* what) { return u64_max(max, what); }
  uint64_t begin() { return u64(); }
  void end() {}
  bool at_end() const { return next_ == end_; }

  bool ok() const { return ok_; }
  void refuse(const std::string& /*reason*/) { ok_ = false; }
  Result<> finish(const char* /*what*/) const { return ok_ ? Result<>() : fail(Code::PROTOCOL, "malformed"); }

 private:
  const char* take(size_t size) { return (next_ += size) - size; }

  const char* next_;
  const char* end_;
  bool ok_ = true;
};

void encode_error(Writer& writer, const Error& error);
Error decode_error(Reader& reader);

}  // namespace aspen::wire
