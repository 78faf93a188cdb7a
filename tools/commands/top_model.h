// What `aspen top` shows: tables that are computed from successive samples of every node's metrics.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <variant>
#include <vector>

#include "capi/include/aspen.h"

namespace aspen::tools {

inline constexpr size_t kTrendLength = 12;

struct TopColumn {
  const char* title;
  size_t width;  // 0, for the last one: the rest of the line, instead of a trend
  bool text = false;
};

struct TopRow {
  std::string name;
  std::vector<std::variant<std::string, double>> cells;
  double rate = 0;
  bool alarm = false;
  std::deque<double> trend = {};  // the latest rates
};

struct TopTable {
  const char* title;
  std::vector<TopColumn> columns;  // after the name; the trend follows the last one
  std::vector<TopRow> rows = {};
  bool optional = false;  // it takes no space while it is empty
};

// NAME@store=S is of the named store S, and any other name of the default store, "".
struct NameInStore {
  std::string name, store;

  static NameInStore split(std::string_view text);
  std::string text() const;
};

class TopModel {
 public:
  // With a `store`, the tables of queues, daemons and jobs have only that store's.
  explicit TopModel(std::string store) : store_(std::move(store)) {}

  // The named stores, by which a leader's STORE/NAME is taken apart.
  void set_stores(std::vector<std::string> stores) { stores_ = std::move(stores); }
  void set_peers(std::span<const aspen_peer_t* const> peers, std::string_view self);
  // Those of troubled_daemons() that could be read.
  void set_problems(std::span<const std::pair<NameInStore, const aspen_daemon_info_t*>> daemons);
  void update(std::span<const aspen_metric_sample_t* const> samples);
  // The daemons that the latest samples name as having a problem.
  std::vector<NameInStore> troubled_daemons();

  std::string summary = "waiting for the first sample";
  bool alarm = false;
  std::vector<TopTable> tables;

 private:
  struct Reading {
    double value = 0, rate = 0;
  };
  using Series = std::map<std::string, Reading>;  // by label value
  using Metrics = std::map<std::string, Series>;
  struct Peer {
    int32_t state = ASPEN_PEER_STATE_ALIVE;
    std::string address, tags;
  };

  static Reading sum(const Series& series);
  // Added up over the nodes.
  Series total(const std::string& metric);
  double nodes_with(const std::string& metric, const std::string& name);
  TopTable members();
  TopTable peers();
  TopTable channels();
  TopTable services();
  // Every member reports the default store's queues and jobs; the most current one counts. A named store's
  // leader reports its own.
  Metrics stored();
  NameInStore of_leader(const std::string& label) const;
  // The name of its row; none if it is of another store than the chosen one.
  std::optional<std::string> row_name(const NameInStore& name) const;
  TopTable queues();
  TopTable jobs();
  TopTable daemons();
  TopTable migrations();
  TopTable problems();

  const std::string store_;
  std::vector<std::string> stores_;
  std::map<std::string, Metrics> nodes_;
  std::map<std::string, Peer> peers_;
  std::vector<TopRow> problems_;
};

}  // namespace aspen::tools
