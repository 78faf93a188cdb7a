// The same library as an extension of SQLite, for the sqlite3 shell and Python's sqlite3.
#include <cstdlib>

#include "layers/sql/module.hpp"

namespace sql {
namespace {

class Extension : public Host {
 public:
  using Host::Host;

  // Statements that overlap share one snapshot, as they share a read transaction in SQLite.
  std::shared_ptr<Query> query() override {
    if (std::shared_ptr<Query> running = running_.lock()) return running;
    if (!node_) connect("");
    auto made = std::make_shared<Query>(*node_, access_, Budget{.memory = uint64_t{1} << 30U});
    made->lineage_prefix = "sql/";
    running_ = made;
    return made;
  }

  void connect(std::string_view ticket) {
    const char* store = std::getenv("ASPEN_STORE");  // NOLINT(concurrency-mt-unsafe): it is only read
    node_ = aspen::connect(ticket).get().store(store != nullptr ? store : "");
    access_ = Access::of(*node_);
  }

 private:
  std::optional<aspen::Node> node_;
  Access access_;
  std::weak_ptr<Query> running_;
};

void connect_function(Host& host, sqlite3_context* context, sqlite3_value** arguments) {
  try {
    static_cast<Extension&>(host).connect(host.cell_of(arguments[0]).bytes);
  } catch (const std::exception& error) {
    host.api.result_error(context, error.what(), -1);
  }
}

// The copy of SQLite that loads extensions. A second one cannot have aspen_connect, which could not tell them
// apart.
std::atomic<const sqlite3_api_routines*> loader;

}  // namespace
}  // namespace sql

extern "C" __attribute__((visibility("default"))) int sqlite3_extension_init(
    sqlite3* db, char** message, const sqlite3_api_routines* api) {
  const sqlite3_api_routines* first = nullptr;
  if (api->libversion_number() < 3'038'000 ||
      (!sql::loader.compare_exchange_strong(first, api) && first != api)) {
    *message =
        api->mprintf("aspen's tables need SQLite 3.38 or newer, and only one copy of it may load them");
    return SQLITE_ERROR;
  }
  // An empty module owns the extension. SQLite frees it when the connection closes, and never before, because
  // each load has its own name.
  sql::Host* host = new sql::Extension(*api);
  static constexpr sqlite3_module kOwner{};
  const std::string name = "aspen_" + std::to_string(reinterpret_cast<uintptr_t>(host));
  int status = api->create_module_v2(db, name.c_str(), &kOwner, host,
                                     [](void* own) { delete static_cast<sql::Host*>(own); });
  const auto connect = [](sqlite3_context* context, int, sqlite3_value** arguments) {
    sql::connect_function(*static_cast<sql::Host*>(sql::loader.load()->user_data(context)), context,
                          arguments);
  };
  if (status == SQLITE_OK)
    status = api->create_function(db, "aspen_connect", 1, SQLITE_UTF8 | SQLITE_DIRECTONLY, host, connect,
                                  nullptr, nullptr);
  if (status == SQLITE_OK) status = host->add_tables(db);
  if (status == SQLITE_OK) status = host->add_percentiles(db);
  return status == SQLITE_OK ? SQLITE_OK_LOAD_PERMANENTLY
                             : status;  // the engine's threads may outlive the connection
}
