// The modules of one node: starts and stops them in order and passes network events on.
//
// Thread safety: none; the engine thread.
#pragma once

#include <typeinfo>

#include "core/module/module.h"

namespace aspen::module {

class Host;
class Schema;

class ModuleSet {
 public:
  // With a `parent`, which outlives it, it has only the modules that are made for each store.
  explicit ModuleSet(const Schema& schema, ModuleSet* parent = nullptr) : schema_(schema), parent_(parent) {}
  // Destroys the modules, last first.
  ~ModuleSet();
  ModuleSet(const ModuleSet&) = delete;
  ModuleSet& operator=(const ModuleSet&) = delete;

  // Makes the schema's modules for this node. Errors: those of Descriptor::make.
  Result<> make(const Context& context, Host& node);
  const Schema& schema() const { return schema_; }

  // Requires: a module of that type, or with that role (roles.h), was made.
  template <typename M>
  M& get() {
    for (const auto& [type, known] : found_) {
      if (type == &typeid(M)) return *static_cast<M*>(known);
    }
    M* found = nullptr;
    for (size_t i = 0; found == nullptr; ++i) {
      const bool inherits = i == modules_.size() && parent_ != nullptr;
      found = inherits ? &parent_->get<M>() : dynamic_cast<M*>(modules_.at(i).get());
    }
    found_.emplace_back(&typeid(M), found);
    return *found;
  }

  const std::vector<std::unique_ptr<Module>>& all() const { return modules_; }
  // Of all modules. Streams for a module that is not running are reset with UNAVAILABLE.
  std::vector<net::Subprotocol> subprotocols();
  rt::Task<Result<>> start(rt::Cx& cx);
  rt::Task<void> stop(rt::Cx& cx);
  std::map<std::string, Counters> status() const;

  // False if a module has closed the connection.
  bool connection_began(net::Connection& connection);
  void on_liveness(net::Connection& connection);
  void on_connected(net::Connection& connection);
  void on_disconnected(net::Connection& connection, const Error& why);

 private:
  const Schema& schema_;
  ModuleSet* const parent_;
  std::vector<std::unique_ptr<Module>> modules_;
  std::vector<std::pair<const std::type_info*, void*>> found_;  // by get(), which every operation calls
  size_t running_ = 0;                                          // the first so many
};

}  // namespace aspen::module
