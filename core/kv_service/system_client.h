// The system keyspace as modules use it, on any node: requests and watches take the same routes as users'.
#pragma once

#include <memory>

#include "core/module/system_store.h"

namespace aspen::node {

class Router;
class WatchClient;

// `watches` is the client for the system keyspace. Both outlive the result.
std::unique_ptr<module::SystemStore> make_system_client(Router& router, WatchClient& watches);

}  // namespace aspen::node
