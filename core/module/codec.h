// Wire messages described once: a struct lists its fields, and encoding, decoding, fixtures and fuzzing
// follow.
//
//   struct Hello {
//     static constexpr uint64_t kKind = 1;
//     uint64_t id = 0;
//     std::vector<std::string> names;
//     static void fields(auto& self, auto& field) {
//       field("id", self.id);
//       field("names", self.names, {.max = 255, .count = 16, .text = true});
//     }
//   };
//   using Frame = std::variant<Hello, Goodbye>;
//   Bytes bytes = codec::encode(Hello{...});
//   ASPEN_TRY(Frame frame, codec::decode<Frame>(bytes, "greeting"));
//
// Field types: bool, integers (never negative) and enums as varints, Bytes, BytesView (borrowed from the
// input), NodeId, Error, GrantChain, optional, vector, set (strictly ascending), structs with fields()
// (inline), and variants of structs with a kKind (nested messages).
//
// A released message grows by a last field of type Added<T>. While that is absent, the message is encoded as
// it was. Older nodes refuse it otherwise, so set it only once the cluster version or the peer allows it.
// A further Added field may be present only together with the one before it.
// A struct that is also an inline field of another cannot have one.
#pragma once

#include <algorithm>
#include <set>
#include <variant>

#include "core/crypto/grant.h"

namespace aspen::codec {

// What a decoder accepts. The items of a list get the list's bounds.
struct Bounds {
  uint64_t min = 0;           // of a number
  uint64_t max = UINT64_MAX;  // of a number, or the size of a string; give it for every enum
  size_t count = 0;           // of a list
  bool text = false;          // a string is UTF-8 without NUL
};

template <typename T>
struct Added : std::optional<T> {
  using std::optional<T>::optional;
  bool operator==(const Added&) const = default;
};

template <typename T, template <typename...> class Template>
inline constexpr bool kIs = false;
template <template <typename...> class Template, typename... Args>
inline constexpr bool kIs<Template<Args...>, Template> = true;

template <typename T>
concept Number = (std::is_integral_v<T> || std::is_enum_v<T>) && !std::is_same_v<T, bool>;
template <typename T>
concept String = std::is_same_v<T, Bytes> || std::is_same_v<T, BytesView>;
template <typename T>
concept List = kIs<T, std::vector> || kIs<T, std::set>;

struct Encoder {
  wire::Writer out;

  template <typename T>
  void message(const T& value) {
    if constexpr (kIs<T, std::variant>) {
      std::visit([this](const auto& one) { this->message(one); }, value);
    } else {
      out.begin(T::kKind);
      T::fields(value, *this);
      out.end();
    }
  }

  template <typename T>
  void operator()(const char* name, const T& value, Bounds bounds = {}) {
    if constexpr (std::is_same_v<T, bool> || Number<T>) {
      out.u64(static_cast<uint64_t>(value));
    } else if constexpr (String<T>) {
      bounds.text ? out.text(value, bounds.max) : out.bytes(value);
    } else if constexpr (std::is_same_v<T, NodeId>) {
      out.fixed(value.view());
    } else if constexpr (std::is_same_v<T, Error>) {
      wire::encode_error(out, value);
    } else if constexpr (std::is_same_v<T, crypto::GrantChain>) {
      crypto::encode(out, value);
    } else if constexpr (kIs<T, Added>) {
      if (value) (*this)(name, *value, bounds);
    } else if constexpr (kIs<T, std::optional>) {
      out.boolean(value.has_value());
      if (value) (*this)(name, *value, bounds);
    } else if constexpr (List<T>) {
      out.u64(value.size());
      for (const auto& item : value) (*this)(name, item, bounds);
    } else if constexpr (kIs<T, std::variant>) {
      message(value);
    } else {
      T::fields(value, *this);
    }
  }
};

struct Decoder {
  wire::Reader in;

  template <typename... Ts>
  void message(std::variant<Ts...>& value) {
    const uint64_t kind = in.begin();
    const bool known =
        ((kind == Ts::kKind && (Ts::fields(value.template emplace<Ts>(), *this), true)) || ...);
    if (!known) in.refuse(fmt::format("message kind {} is unknown", kind));
    in.end();
  }
  template <typename T>
  void message(T& value) {
    if (const uint64_t kind = in.begin(); kind != T::kKind)
      in.refuse(fmt::format("message kind {} is unknown", kind));
    T::fields(value, *this);
    in.end();
  }

  template <typename T>
  void operator()(const char* name, T& value, Bounds bounds = {}) {
    if constexpr (std::is_same_v<T, bool>) {
      value = in.boolean();
    } else if constexpr (Number<T>) {
      const uint64_t number =
          in.u64_max(std::is_signed_v<T> ? std::min<uint64_t>(bounds.max, INT64_MAX) : bounds.max, name);
      value = static_cast<T>(number);
      if (number < bounds.min || static_cast<uint64_t>(value) != number) {
        in.refuse(fmt::format("{} {} is out of range", name, number));
      }
    } else if constexpr (String<T>) {
      value = bounds.text ? in.text(bounds.max, name) : in.bytes(bounds.max, name);
    } else if constexpr (std::is_same_v<T, NodeId>) {
      std::ranges::copy(in.fixed(NodeId::kSize), value.key.begin());
    } else if constexpr (std::is_same_v<T, Error>) {
      value = wire::decode_error(in);
    } else if constexpr (std::is_same_v<T, std::optional<Error>>) {
      if (in.boolean()) value = wire::decode_error(in);
    } else if constexpr (std::is_same_v<T, crypto::GrantChain>) {
      value = crypto::decode_chain(in);
    } else if constexpr (kIs<T, Added>) {
      if (in.ok() && !in.at_end()) (*this)(name, value.emplace(), bounds);
    } else if constexpr (kIs<T, std::optional>) {
      value.reset();  // a field may be present by default
      if (in.boolean()) (*this)(name, value.emplace(), bounds);
    } else if constexpr (List<T>) {
      list(name, value, bounds);
    } else if constexpr (kIs<T, std::variant>) {
      message(value);
    } else {
      T::fields(value, *this);
    }
  }

  template <typename T>
  void list(const char* name, T& items, Bounds bounds) {
    for (size_t left = in.count(bounds.count, name); left > 0 && in.ok(); --left) {
      typename T::value_type item{};
      (*this)(name, item, bounds);
      if constexpr (kIs<T, std::set>) {
        if (!items.empty() && item <= *items.rbegin()) in.refuse(fmt::format("{} are not ascending", name));
        items.insert(items.end(), std::move(item));
      } else {
        items.push_back(std::move(item));
      }
    }
  }
};

// `message` is a struct with a kKind, or a variant of such.
template <typename T>
Bytes encode(const T& message) {
  Encoder encoder;
  encoder.message(message);
  return encoder.out.take();
}

// Errors: PROTOCOL naming `what`, the position and the fault.
template <typename T>
Result<T> decode(BytesView bytes, const char* what) {
  Decoder decoder{wire::Reader(bytes)};
  T message{};
  decoder.message(message);
  ASPEN_CHECK(decoder.in.finish(what));
  return message;
}

// For fuzz targets: what is accepted has exactly one encoding.
template <typename T>
bool refused_or_canonical(BytesView bytes) {
  const Result<T> message = decode<T>(bytes, "input");
  return !message || encode(*message) == bytes;
}

}  // namespace aspen::codec
