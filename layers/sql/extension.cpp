// The same library as an extension of SQLite, for the sqlite3 shell and Python's sqlite3.
#include <cstdlib>

#include "layers/sql/module.hpp"
#include "layers/sql/tokens.hpp"

namespace sql {
namespace {

class Extension : public Host {
 public:
  Extension(const sqlite3_api_routines& routines, sqlite3* db) : Host(routines), db_(db) {}

  // Of its own module, and of that module's empty table in `temp`.
  std::string name() const { return "aspen_" + std::to_string(reinterpret_cast<uintptr_t>(this)); }
  void end_transaction() { held_.reset(); }

  // Statements that overlap share one snapshot, as they share a read transaction in SQLite.
  std::shared_ptr<Query> query() override {
    std::shared_ptr<Query> query = running_.lock();
    if (!query) {
      if (!node_) connect("");
      running_ = query = std::make_shared<Query>(*node_, access_, Budget{.memory = uint64_t{1} << 30U});
      query->lineage_prefix = "sql/";
    }
    // SQLite reports the end of a transaction only to the tables that were written in it.
    if (!held_ && api.get_autocommit(db_) == 0 && texts_of("delete from temp." + name())) held_ = query;
    return query;
  }

  std::string running_text() override {
    std::string text;
    for (sqlite3_stmt* each = api.next_stmt(db_, nullptr); each != nullptr; each = api.next_stmt(db_, each)) {
      if (api.stmt_busy(each) != 0 && api.sql(each) != nullptr) text += lower_case(api.sql(each)) + "\n;";
    }
    // A name with a quote is spelled otherwise in a statement, so it counts as used.
    Strings objects;  // each a name and a definition
    for (const std::string& schema : catalog("select printf('\"%w\"', name) from pragma_database_list")) {
      std::ranges::move(
          catalog("select iif(tbl_name glob '*[\"`'']*', '', lower(tbl_name)), lower(sql) from " + schema +
                  ".sqlite_master where sql not null"),
          std::back_inserter(objects));
    }
    for (size_t size = 0; std::exchange(size, text.size()) != text.size();) {
      for (size_t i = 0; i < objects.size(); i += 2) {
        if (!objects[i + 1].empty() && text.find(objects[i]) != text.npos)
          text += std::exchange(objects[i + 1], "") + "\n;";
      }
    }
    return text;
  }

  void connect(std::string_view ticket) {
    const char* store = std::getenv("ASPEN_STORE");  // NOLINT(concurrency-mt-unsafe): it is only read
    node_ = aspen::connect(ticket).get().store(store != nullptr ? store : "");
    access_ = Access::of(*node_);
    held_.reset();
  }

 private:
  // An authorizer may hide the schema, which then counts as having a collation.
  Strings catalog(const std::string& statement) const {
    return texts_of(statement).value_or(Strings{"", "collate"});
  }

  // Runs a statement, and returns its cells. Nothing if it fails.
  std::optional<Strings> texts_of(const std::string& statement) const {
    Strings texts;
    const auto add = [](void* to, int count, char** row, char**) {
      for (int i = 0; i < count; ++i)
        static_cast<Strings*>(to)->emplace_back(row[i] != nullptr ? row[i] : "");
      return 0;
    };
    if (api.exec(db_, statement.c_str(), add, &texts, nullptr) != SQLITE_OK) return std::nullopt;
    return texts;
  }

  sqlite3* const db_;
  std::optional<aspen::Node> node_;
  Access access_;
  std::weak_ptr<Query> running_;
  std::shared_ptr<Query> held_;  // until the transaction ends
};

struct OwnerTable : sqlite3_vtab {
  Extension& extension;
};

constexpr sqlite3_module make_owner() {
  sqlite3_module module{};
  module.xCreate =
      module.xConnect = [](sqlite3* db, void* data, int, const char* const*, sqlite3_vtab** made, char**) {
        auto& extension = *static_cast<Extension*>(data);
        const int status = extension.api.declare_vtab(db, "create table x(unused)");
        if (status == SQLITE_OK) *made = new OwnerTable{{}, extension};
        return status;
      };
  module.xDestroy = module.xDisconnect = [](sqlite3_vtab* table) {
    return delete static_cast<OwnerTable*>(table), SQLITE_OK;
  };
  module.xBestIndex = [](sqlite3_vtab*, sqlite3_index_info*) { return SQLITE_OK; };
  module.xOpen = [](sqlite3_vtab*, sqlite3_vtab_cursor** made) {
    return *made = new sqlite3_vtab_cursor{}, SQLITE_OK;
  };
  module.xClose = [](sqlite3_vtab_cursor* cursor) { return delete cursor, SQLITE_OK; };
  module.xFilter = [](sqlite3_vtab_cursor*, int, const char*, int, sqlite3_value**) { return SQLITE_OK; };
  module.xEof = [](sqlite3_vtab_cursor*) { return 1; };
  module.xUpdate = [](sqlite3_vtab*, int, sqlite3_value**, sqlite3_int64*) { return SQLITE_READONLY; };
  module.xBegin = [](sqlite3_vtab*) { return SQLITE_OK; };
  module.xCommit = module.xRollback = [](sqlite3_vtab* table) {
    return static_cast<OwnerTable*>(table)->extension.end_transaction(), SQLITE_OK;
  };
  return module;
}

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
  // A module owns the extension. SQLite frees it when the connection closes, and never before, because
  // each load has its own name.
  auto* host = new sql::Extension(*api, db);
  static constexpr sqlite3_module kOwner = sql::make_owner();
  const std::string name = host->name();
  int status = api->create_module_v2(db, name.c_str(), &kOwner, host,
                                     [](void* own) { delete static_cast<sql::Extension*>(own); });
  const auto connect = [](sqlite3_context* context, int, sqlite3_value** arguments) {
    sql::connect_function(*static_cast<sql::Extension*>(sql::loader.load()->user_data(context)), context,
                          arguments);
  };
  if (status == SQLITE_OK)
    status = api->create_function(db, "aspen_connect", 1, SQLITE_UTF8 | SQLITE_DIRECTONLY, host, connect,
                                  nullptr, nullptr);
  if (status == SQLITE_OK) status = host->add_tables(db);
  if (status == SQLITE_OK) status = host->add_percentiles(db);
  if (status ==
      SQLITE_OK)  // if this fails, as under `pragma query_only`, each statement has its own snapshot
    api->exec(db, ("create virtual table temp." + name + " using " + name).c_str(), nullptr, nullptr,
              nullptr);
  return status == SQLITE_OK ? SQLITE_OK_LOAD_PERMANENTLY
                             : status;  // the engine's threads may outlive the connection
}
