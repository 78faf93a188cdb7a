// The interface of libaspen_dht.so, which keeps libtorrent, Boost and OpenSSL out of libaspen.
//
// The plug-in sees no secret key and never calls the engine from its own threads. No exception leaves it.
#pragma once

#include <cstddef>
#include <cstdint>

namespace aspen::discovery {

// A mutable item of BEP 44 whose value is a string.
struct DhtItem {
  const uint8_t* key;  // 32 bytes
  const char* salt;
  const char* value = nullptr;  // these only to put it
  size_t value_size = 0;
  int64_t sequence = 0;
  const uint8_t* signature = nullptr;  // 64 bytes
};

struct DhtEvents {
  void* context;
  // A value that is not a string is empty.
  void (*found)(void* context, const char* value, size_t size);
  // At least one DHT node has accepted a put.
  void (*stored)(void* context, const uint8_t* key);
};

struct DhtPlugin {
  // Both are lists of host:port, separated by commas. Null: it failed.
  void* (*open)(const char* listen, const char* bootstrap);
  void (*close)(void* session);
  // Both may be lost.
  void (*put)(void* session, const DhtItem* item);
  void (*get)(void* session, const DhtItem* item);
  void (*poll)(void* session, const DhtEvents* events);
};

inline constexpr char kDhtPluginFile[] = "libaspen_dht.so";
inline constexpr char kDhtPluginSymbol[] = "aspen_dht_plugin_1";

}  // namespace aspen::discovery
