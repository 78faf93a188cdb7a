// aspen for C++20: header-only over aspen.h. docs/start/cpp.md is the guide.
//
//   aspen::Node node = aspen::open("data").get();
//   node.kv_put("greeting", "hello").get();
//   aspen::Server words = node.serve("words", {{"echo", [](const std::string& text) { return text; }}});
//   std::cout << node.rpc_call("words.echo", "hello").get().data;
//
// Names follow aspen.h, whose comments give the limits and errors: aspen_kv_put(node, ...) is
// node.kv_put(...), and aspen_held_release(held, ...) is held.release(). Bytes are std::string, and a zero or
// empty option means its default. Arguments are copied before a call returns, and results own their data.
#pragma once

#include "aspen/node.hpp"
#include "aspen/partitions.hpp"
#include "aspen/task.hpp"
#include "aspen/tuple.hpp"
