// median, percentile, percentile_cont and percentile_disc, with the meaning that newer SQLite releases give
// them.
#include <cmath>

#include "layers/sql/module.hpp"

namespace sql {
namespace {

constexpr size_t kSampleBytes = 2 * sizeof(double);  // a vector may have twice the space that it uses

struct Samples {
  std::deque<double> values;  // in order of arrival, which is how a window drops them
  double fraction = -1;
};

// SQLite's callbacks get no table of functions, and a process can have two copies of SQLite. So each copy
// gets instances of this template.
template <size_t kCopy>
struct Percentiles {
  static inline std::atomic<const sqlite3_api_routines*> api;

  static Samples*& samples(sqlite3_context* context) {
    return *static_cast<Samples**>(api.load()->aggregate_context(context, sizeof(Samples*)));
  }
  static Host& host(sqlite3_context* context) { return *static_cast<Host*>(api.load()->user_data(context)); }

  template <int kScale>
  static void step(sqlite3_context* context, int count, sqlite3_value** arguments) {
    Host& own = host(context);
    Samples*& all = samples(context);
    const Cell value = own.cell_of(arguments[0]), rank = count == 2 ? own.cell_of(arguments[1]) : Cell(0.5);
    const double fraction = static_cast<double>(rank.number()) / kScale;
    if (!rank.is_number() || fraction < 0 || fraction > 1 || (all != nullptr && all->fraction != fraction)) {
      const std::string problem =
          "a percentile's rank must be a constant from 0 to " + std::to_string(kScale);
      return own.api.result_error(context, problem.c_str(), -1);
    }
    if (value.type == Type::kNull) return;
    if (!value.is_number() || std::isinf(value.real))
      return own.api.result_error(context, "a percentile takes only finite numbers and NULL", -1);
    if (all == nullptr) all = new Samples{{}, fraction};
    all->values.push_back(static_cast<double>(value.number()));
    try {
      if (own.budgeted != nullptr) own.budgeted->charge(kSampleBytes);
    } catch (const Error&) {
      own.budgeted->failure = std::current_exception();
      own.api.result_error_toobig(context);
    }
  }

  static void inverse(sqlite3_context* context, int, sqlite3_value** arguments) {
    Host& own = host(context);
    if (own.cell_of(arguments[0]).type == Type::kNull) return;
    samples(context)->values.pop_front();
    if (own.budgeted != nullptr) own.budgeted->release(kSampleBytes);
  }

  template <bool kDiscrete>
  static void value(sqlite3_context* context) {
    const Samples* all = samples(context);
    if (all == nullptr || all->values.empty()) return;
    std::vector<double> values(all->values.begin(), all->values.end());
    const double place = all->fraction * static_cast<double>(values.size() - 1),
                 beyond = place - std::floor(place);
    const auto lower = values.begin() + static_cast<ptrdiff_t>(place);
    std::nth_element(values.begin(), lower, values.end());
    const double upper = kDiscrete || beyond == 0 ? *lower : *std::min_element(lower + 1, values.end());
    host(context).api.result_double(context, *lower + (upper - *lower) * beyond);
  }

  template <bool kDiscrete>
  static void final(sqlite3_context* context) {
    value<kDiscrete>(context);
    const std::unique_ptr<Samples> all(samples(context));
    if (Query* query = host(context).budgeted; query != nullptr && all)
      query->release(kSampleBytes * all->values.size());
  }

  template <int kScale, bool kDiscrete>
  static int add_one(Host& host, sqlite3* db, const char* name, int arguments) {
    return host.api.create_window_function(
        db, name, arguments, SQLITE_UTF8 | SQLITE_DETERMINISTIC | SQLITE_INNOCUOUS, &host, step<kScale>,
        final<kDiscrete>, value<kDiscrete>, inverse, nullptr);
  }

  static int add(Host& host, sqlite3* db) {
    if (const sqlite3_api_routines* found = nullptr;
        !api.compare_exchange_strong(found, &host.api) && found != &host.api) {
      if constexpr (kCopy < 2) return Percentiles<kCopy + 1>::add(host, db);
      return SQLITE_MISUSE;
    }
    return std::max({add_one<1, false>(host, db, "median", 1), add_one<100, false>(host, db, "percentile", 2),
                     add_one<1, false>(host, db, "percentile_cont", 2),
                     add_one<1, true>(host, db, "percentile_disc", 2)});
  }
};

}  // namespace

int Host::add_percentiles(sqlite3* db) {
  return Percentiles<0>::add(*this, db);
}

}  // namespace sql
