// Saves and loads an Instance's state: its memory and its mutable globals.
#include <cstring>

#include "core/modules/wasm/instance.h"
#include "core/modules/wasm/protocol.h"

namespace aspen::wasm {
namespace {

// By wt::ValueKind.
constexpr std::array<size_t, 5> kValueBytes{4, 8, 4, 8, 16};

}  // namespace

void Instance::find_globals() {
  for (size_t index = 0; index < code_->outline.globals; ++index) {
    const wt::Item global = find_export(global_export(index)).value().item;
    wt::Value value;
    api_.wasmtime_global_get(context_, &global, &value);
    // Setting a constant fails.
    if (!api_.take(api_.wasmtime_global_set(context_, &global, &value)).empty()) continue;
    if (value.kind <= wt::kV128) {
      globals_.push_back(global);
    } else {
      failure_.emplace(
          Code::INVALID_ARGUMENT,
          fmt::format("global {} is a mutable reference, which a daemon's state cannot hold", index));
    }
  }
}

Bytes Instance::read_globals() {
  Bytes values(globals_.size() * kGlobalBytes, '\0');
  for (size_t i = 0; i < globals_.size(); ++i) {
    wt::Value value;
    api_.wasmtime_global_get(context_, &globals_[i], &value);
    std::memcpy(&values[i * kGlobalBytes], value.words.data(), kValueBytes.at(value.kind));
  }
  return values;
}

void Instance::write_globals(BytesView values) {
  for (size_t i = 0; i < globals_.size(); ++i) {
    wt::Value value;
    api_.wasmtime_global_get(context_, &globals_[i], &value);
    std::memcpy(value.words.data(), &values[i * kGlobalBytes], kGlobalBytes);
    api_.take(api_.wasmtime_global_set(context_, &globals_[i], &value));
  }
}

Bytes Instance::save() {
  static constexpr std::array<char, kExtentUnitBytes> kZeros{};
  const Bytes globals = read_globals();
  const BytesView memory = memory_ ? BytesView(memory_->data(), memory_->size()) : BytesView();
  Image image{code_->digest, memory.size() / kPageBytes, globals};
  for (size_t at = 0; at < memory.size(); at += kExtentUnitBytes) {
    if (std::memcmp(&memory[at], kZeros.data(), kExtentUnitBytes) == 0) continue;
    if (image.extents.empty() || image.extents.back().offset + image.extents.back().data.size() != at)
      image.extents.push_back({at});
    Extent& last = image.extents.back();
    last.data = memory.substr(last.offset, last.data.size() + kExtentUnitBytes);
  }
  return codec::encode(image);
}

Result<> Instance::load(BytesView state) {
  ASPEN_TRY(const Image image, codec::decode<Image>(state, "the state of a WebAssembly daemon"));
  if (image.digest != code_->digest) {
    return fail(Code::INVALID_ARGUMENT, "the state is the memory of module {}; deploy that one, not {}",
                image.digest, code_->digest);
  }
  const uint64_t size = image.pages * kPageBytes, size_before = memory_ ? memory_->size() : 0;
  const auto inside = [size](const Extent& extent) { return extent.offset + extent.data.size() <= size; };
  if (image.globals.size() != globals_.size() * kGlobalBytes || size < size_before ||
      (size > 0 && !memory_) || !std::ranges::all_of(image.extents, inside))
    return fail(Code::INVALID_ARGUMENT, "the state does not fit the module's memory and globals");
  write_globals(image.globals);
  if (!memory_) return {};

  become_current();
  const wt::Item memory = find_export(kMemoryExport).value().item;
  uint64_t pages_before = 0;
  const std::string error = api_.take(
      api_.wasmtime_memory_grow(context_, &memory, (size - size_before) / kPageBytes, &pages_before));
  if (failure_) return std::unexpected(*std::exchange(failure_, std::nullopt));
  if (!error.empty()) return fail(Code::INVALID_ARGUMENT, "the state does not fit the module: {}", error);
  memory_->zero();
  for (const Extent& extent : image.extents) std::ranges::copy(extent.data, memory_->data() + extent.offset);
  return {};
}

}  // namespace aspen::wasm
