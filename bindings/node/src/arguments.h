// What lib/ passes, as aspen.h takes it.
//
// lib/ has checked types and given defaults; what is checked again here is only what could make C++ go wrong,
// and is answered with a TypeError. Nothing here throws: a value of another type is none, or zero.
//
// In a worker that is being terminated, every call that could run JavaScript fails, such as Get or ToString,
// and gives an empty value. node-addon-api aborts the process if such a value is converted. So read values
// only with these functions, which test the type first.
#pragma once

#include <aspen.h>
#include <napi.h>

#include <optional>
#include <string>
#include <vector>

#include "instance.h"

using Info = const Napi::CallbackInfo&;

// `label` must outlive the function, which finds it in Info::Data().
inline void add_function(Napi::Object exports, const char* name, Napi::Value (*function)(Info),
                         const char* label = nullptr) {
  exports.Set(name, Napi::Function::New(exports.Env(), function, name, const_cast<char*>(label)));
}

// Throws, in JavaScript, and gives what to return then.
Napi::Value type_error(Napi::Env env, const char* message);

// Borrowed for the call. Never null, so that empty bytes are told from none.
struct Bytes {
  const uint8_t* data;
  size_t size;
};

std::optional<Bytes> get_bytes(const Napi::Value& value);
const HandlePtr* get_handle(const Napi::Value& value);
int64_t get_integer(const Napi::Value& value);
bool get_flag(const Napi::Value& value);
uint64_t get_uint64(const Napi::Value& value);
std::optional<std::string> get_text(const Napi::Value& value);
// Borrows the bytes with this name, if there are any.
void set_bytes(const Napi::Object& object, const char* name, const void*& data, size_t& size);
// {prefix, start, end, continuation, limit, reverse, keysOnly, revision, stalenessNs}; it borrows the bytes.
aspen_range_options_t get_range(const Napi::Object& object);

// An array of strings for the C API. `pointers` ends in a null pointer, so its data() is never null.
struct TextList {
  explicit TextList(const Napi::Value& given)
      : texts(given.IsArray() ? given.As<Napi::Array>().Length() : 0), pointers(texts.size() + 1) {
    for (uint32_t i = 0; i < texts.size(); ++i) {
      texts[i] = get_text(given.As<Napi::Array>().Get(i)).value_or("");
      pointers[i] = texts[i].c_str();
    }
  }
  std::vector<std::string> texts;
  std::vector<const char*> pointers;
};

// The first arguments of every call on a node: its handle, a tag, timeoutNs, consistency. A write may
// give a fence, [name, token], in place of the last.
struct Call {
  HandlePtr handle;
  uint64_t tag;
  aspen_call_options_t options;
  std::shared_ptr<std::string> fence_name = nullptr;  // `options` points to it

  static std::optional<Call> from(Info info);
  void set_fence(std::string name, uint64_t token) {
    fence_name = std::make_shared<std::string>(std::move(name));
    options.fence_name = fence_name->c_str();
    options.fence_token = token;
  }
  Napi::Value promise(Napi::Env env, Convert convert, const Instance::SubmitOn& submit) const {
    return Instance::of(env).promise_on(handle, tag, convert, submit);
  }
  // Starts `function(node, arguments..., queue, tag, op)`.
  template <typename Function, typename... Values>
  Napi::Value start(Napi::Env env, Convert convert, Function function, Values... arguments) const {
    return promise(env, convert, [&](aspen_node_t* node, auto... completion) {
      return function(node, arguments..., completion...);
    });
  }
};
