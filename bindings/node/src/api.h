// Conversions for the generated shim (api_gen.cc). A handle is an External that is freed when it is
// collected.
//
// Thread safety: the JavaScript thread only.
#pragma once

#include <forward_list>
#include <limits>
#include <string_view>
#include <vector>

#include "arguments.h"
#include "result.h"

void add_api_functions(Napi::Object exports);

// Reads a call's arguments from left to right and keeps the first problem. Values live as long as this
// object.
class Inputs {
 public:
  explicit Inputs(Info info) : info_(info) {}

  bool valid() const { return error_.empty(); }
  Napi::Value throw_error() const { return type_error(info_.Env(), error_.c_str()); }

  template <typename T>
  T* external(const char* name) {
    const Napi::Value value = next();
    return check(value.IsExternal(), name, "a handle") ? value.As<Napi::External<T>>().Data() : nullptr;
  }
  template <typename T>
  T number(const char* name) {
    return to_number<T>(name, next());
  }
  uint64_t bigint(const char* name) {
    const Napi::Value value = next();
    return check(value.IsBigInt(), name, "a bigint") ? get_uint64(value) : 0;
  }
  int64_t signed_bigint(const char* name) {
    const Napi::Value value = next();
    bool fits = false;
    const int64_t number = value.IsBigInt() ? value.As<Napi::BigInt>().Int64Value(&fits) : 0;
    return check(fits, name, "a bigint from -2^63 to 2^63-1") ? number : 0;
  }
  const char* text(const char* name) { return to_text(name, next()); }
  // NULs are escaped, because refusing the message would lose the failure.
  const char* error_text(const char* /*name*/) {
    std::string& escaped = texts_.emplace_front();
    for (const char c : get_text(next()).value_or("")) escaped += c == '\0' ? "\\0" : std::string_view(&c, 1);
    return escaped.c_str();
  }
  std::string_view bytes(const char* name) {
    const aspen_bytes_t bytes = to_bytes(name, next());
    return {static_cast<const char*>(bytes.data), bytes.size};
  }
  std::vector<const char*> text_list(const char* name) { return list(name, &Inputs::to_text); }
  std::vector<aspen_bytes_t> bytes_list(const char* name) { return list(name, &Inputs::to_bytes); }
  std::vector<uint32_t> u32_list(const char* name) { return list(name, &Inputs::to_number<uint32_t>); }
  std::vector<aspen_header_t> headers(const char* name) {
    const std::vector<const char*> flat = text_list(name);
    std::vector<aspen_header_t> pairs;
    for (size_t i = 0; i + 1 < flat.size(); i += 2) pairs.push_back({flat[i], flat[i + 1]});
    return pairs;
  }
  uint8_t flag(const char* name) {
    const Napi::Value value = next();
    return check(value.IsBoolean(), name, "true or false") && value.As<Napi::Boolean>().Value() ? 1 : 0;
  }

 private:
  Napi::Value next() { return info_[index_++]; }
  bool check(bool ok, const char* name, const char* expected) {
    if (!ok && valid()) error_ = std::string(name) + " must be " + expected;
    return ok;
  }
  template <typename T>
  T to_number(const char* name, Napi::Value value) {
    const double number = value.IsNumber() ? value.As<Napi::Number>().DoubleValue() : -1;
    const bool fits = number >= 0 && number < static_cast<double>(std::numeric_limits<T>::max()) + 1;
    return check(fits, name, "a number that is neither negative nor too large") ? static_cast<T>(number) : 0;
  }
  const char* to_text(const char* name, Napi::Value value) {
    const std::string& text = texts_.emplace_front(get_text(value).value_or(""));
    check(value.IsString() && text.find('\0') == std::string::npos, name, "text without NUL");
    return text.c_str();
  }
  aspen_bytes_t to_bytes(const char* name, Napi::Value value) {
    const std::optional<Bytes> bytes = get_bytes(value);
    check(bytes.has_value(), name, "bytes in a Buffer or a Uint8Array");
    return bytes ? aspen_bytes_t{bytes->data, bytes->size} : aspen_bytes_t{};
  }
  template <typename T>
  std::vector<T> list(const char* name, T (Inputs::*convert)(const char*, Napi::Value)) {
    const Napi::Value value = next();
    std::vector<T> items;
    if (!check(value.IsArray(), name, "an array")) return items;
    const auto array = value.As<Napi::Array>();
    const uint32_t count = array.Length();
    for (uint32_t i = 0; i < count && valid(); ++i) items.push_back((this->*convert)(name, array.Get(i)));
    return items;
  }

  Info info_;
  size_t index_ = 0;
  std::string error_;
  std::forward_list<std::string> texts_;
};

// The fields of records, one after the other; lib/generated/api_gen.js makes objects of them.
class FlatArray {
 public:
  explicit FlatArray(Napi::Env env) : env_(env), array_(Napi::Array::New(env)) {}
  Napi::Value value() const { return array_; }

  template <typename Number>
  void add(Number number) {
    push(Napi::Number::New(env_, static_cast<double>(number)));
  }
  void add(uint64_t number) { push(Napi::BigInt::New(env_, number)); }
  void add_signed(int64_t number) { push(Napi::BigInt::New(env_, number)); }
  void add(const char* text) { push(Napi::String::New(env_, text)); }
  void add(const void* data, size_t size) {
    push(Napi::Buffer<uint8_t>::Copy(env_, static_cast<const uint8_t*>(data), size));
  }
  void add(const char* const* texts, size_t count) {
    FlatArray list(env_);
    for (size_t i = 0; i < count; ++i) list.add(texts[i]);
    push(list.value());
  }
  void add(uint8_t flag) { push(Napi::Boolean::New(env_, flag != 0)); }
  // Properties are defined, not assigned, because a header may be named __proto__.
  void add(const aspen_header_t* headers, size_t count) {
    if (count == 0) return push(env_.Undefined());
    const auto object = Napi::Object::New(env_);
    for (size_t i = 0; i < count; ++i) {
      object.DefineProperty(Napi::PropertyDescriptor::Value(
          headers[i].name, Napi::String::New(env_, headers[i].value), napi_default_jsproperty));
    }
    push(object);
  }

 private:
  void push(Napi::Value value) { array_.Set(size_++, value); }

  Napi::Env env_;
  Napi::Array array_;
  uint32_t size_ = 0;
};

template <auto Read, auto Flatten>
Napi::Value convert_record(Napi::Env env, aspen_op_t* op) {
  FlatArray flat(env);
  Flatten(flat, *Read(op));
  return flat.value();
}

template <auto Read, auto Flatten>
Napi::Value convert_records(Napi::Env env, aspen_op_t* op) {
  FlatArray flat(env);
  size_t count = 0;
  const auto* records = Read(op, &count);
  for (size_t i = 0; i < count; ++i) {
    const Napi::HandleScope scope(env);
    Flatten(flat, *records[i]);
  }
  return flat.value();
}

template <auto Take, auto Free>
Napi::Value convert_handle(Napi::Env env, aspen_op_t* op) {
  using T = std::remove_pointer_t<decltype(Take(op))>;
  return Napi::External<T>::New(env, Take(op), [](Napi::Env, T* handle) { Free(handle); });
}

template <typename T, void (*Close)(T*)>
Napi::Value close_handle(Info info) {
  Inputs in(info);
  Close(in.external<T>("handle"));
  return in.valid() ? info.Env().Undefined() : in.throw_error();
}
