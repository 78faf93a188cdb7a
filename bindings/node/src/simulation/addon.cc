// The functions of aspen_sim.h for lib/simulated, which has checked their arguments. The first is the handle
// that `make` returned. Times are BigInts of nanoseconds.

#include <aspen_sim.h>
#include <napi.h>

#include <string>
#include <type_traits>
#include <utility>

namespace {

using Info = const Napi::CallbackInfo&;

// Converts to whichever parameter it is given to. In a worker that is being terminated, a coercion gives an
// empty value.
class Argument {
 public:
  explicit Argument(Napi::Value value) : value_(value) {}
  operator const char*() {
    const Napi::String text = value_.ToString();
    return text.IsEmpty() ? "" : (text_ = text).c_str();
  }
  operator int32_t() {
    const Napi::Number number = value_.ToNumber();
    return number.IsEmpty() ? 0 : number.Int32Value();
  }
  operator uint32_t() { return static_cast<uint32_t>(operator int32_t()); }
  operator int64_t() {
    bool lossless = false;
    return value_.As<Napi::BigInt>().Int64Value(&lossless);
  }

 private:
  Napi::Value value_;
  std::string text_;
};

template <typename T>
Napi::Value to_value(Napi::Env env, T value) {
  if constexpr (std::is_pointer_v<T>) {
    return Napi::String::New(env, value);
  } else if constexpr (sizeof(T) == sizeof(int64_t)) {
    return Napi::BigInt::New(env, value);
  } else {
    return Napi::Number::New(env, value);
  }
}

aspen_sim_t* sim_of(Info info) {
  return info[0].As<Napi::External<aspen_sim_t>>().Data();
}

template <typename Function, size_t... Index>
Napi::Value call(Function function, Info info, std::index_sequence<Index...> /*indices*/) {
  if constexpr (std::is_void_v<decltype(function(sim_of(info), Argument(info[Index + 1])...))>) {
    function(sim_of(info), Argument(info[Index + 1])...);
    return info.Env().Undefined();
  } else {
    return to_value(info.Env(), function(sim_of(info), Argument(info[Index + 1])...));
  }
}

template <typename Result, typename Sim, typename... Rest>
void add(Napi::Object exports, const char* name, Result (*function)(Sim*, Rest...)) {
  const auto wrapper = [function](Info info) {
    return call(function, info, std::index_sequence_for<Rest...>());
  };
  exports.Set(name, Napi::Function::New(exports.Env(), wrapper, name));
}

// make(members, name, seeds, command, busyNsMax, defaults); a refusal is in the report.
Napi::Value make(Info info) {
  Argument name(info[1]);
  Argument seeds(info[2]);
  Argument command(info[3]);
  Argument defaults(info[5]);
  aspen_sim_options_t options;
  aspen_sim_options_init(&options, sizeof options);
  options.members = Argument(info[0]);
  options.name = name;
  options.seeds = seeds;
  options.command = command;
  options.busy_ns_max = Argument(info[4]);
  if (info[5].IsString()) options.defaults = defaults;
  options.scheduled = 1;
  aspen_sim_t* sim = nullptr;
  aspen_sim_new(&options, &sim);
  return Napi::External<aspen_sim_t>::New(info.Env(), sim);
}

// The host, or the negated status.
int32_t add_host(aspen_sim_t* sim, const char* name) {
  uint32_t host = 0;
  const int32_t status = aspen_sim_add_host(sim, name, &host);
  return status == ASPEN_OK ? static_cast<int32_t>(host) : -status;
}

const char* message(aspen_sim_t* /*sim*/) {
  return aspen_sim_message();
}

Napi::Object init_simulation(Napi::Env env, Napi::Object exports) {
  exports.Set("make", Napi::Function::New(env, make));
  add(exports, "free", aspen_sim_free);
  add(exports, "next", aspen_sim_next);
  add(exports, "end", aspen_sim_end);
  add(exports, "fail", aspen_sim_fail);
  add(exports, "report", aspen_sim_report);
  add(exports, "summary", aspen_sim_summary);
  add(exports, "message", message);
  add(exports, "seed", aspen_sim_seed);
  add(exports, "ticket", aspen_sim_ticket);
  add(exports, "trace", aspen_sim_trace);
  add(exports, "now", aspen_sim_now);
  add(exports, "epoch", aspen_sim_epoch);
  add(exports, "random", aspen_sim_random);
  add(exports, "note", aspen_sim_note);
  add(exports, "leader", aspen_sim_leader);
  add(exports, "inject", aspen_sim_inject);
  add(exports, "faults", aspen_sim_faults);
  add(exports, "addHost", add_host);
  add(exports, "enter", aspen_sim_enter);
  add(exports, "adopt", aspen_sim_adopt);
  add(exports, "hostState", aspen_sim_host_state);
  add(exports, "hostBusy", aspen_sim_host_busy);
  add(exports, "advance", aspen_sim_advance);
  add(exports, "settle", aspen_sim_settle);
  return exports;
}

}  // namespace

NODE_API_MODULE(aspen_simulation, init_simulation)
