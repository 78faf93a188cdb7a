#include "core/modules/wasm/runtime.h"

#include <map>
#include <mutex>

#include "core/modules/wasm/instance.h"

namespace aspen::wasm {
namespace {

// `api` outlives it.
wt::Engine* make_engine(wt::Wasmtime& api) {
  wt::Config* config = api.wasm_config_new();
  api.wasmtime_config_consume_fuel_set(config, true);
  api.wasmtime_config_max_wasm_stack_set(config, kGuestStackBytes);
  // Signal handlers and threads belong to the program. So every access has an explicit bounds check, and an
  // instance needs no more address space than its limit.
  api.wasmtime_config_signals_based_traps_set(config, false);
  api.wasmtime_config_parallel_compilation_set(config, false);
  api.wasmtime_config_native_unwind_info_set(config, false);
  api.wasmtime_config_memory_reservation_set(config, 0);
  api.wasmtime_config_memory_guard_size_set(config, 0);
  api.wasmtime_config_memory_init_cow_set(config, false);
  const wt::MemoryCreator memories{nullptr, &Instance::create_memory, nullptr};
  api.wasmtime_config_host_memory_creator_set(config, &memories);
  const wt::StackCreator stacks{&api, &create_stack, nullptr};
  api.wasmtime_config_host_stack_creator_set(config, &stacks);
  // A daemon's replay must agree on every processor, and its state must be one memory.
  api.wasmtime_config_cranelift_nan_canonicalization_set(config, true);
  api.wasmtime_config_wasm_relaxed_simd_deterministic_set(config, true);
  api.wasmtime_config_wasm_threads_set(config, false);
  api.wasmtime_config_wasm_gc_set(config, false);
  api.wasmtime_config_wasm_exceptions_set(config, false);
  api.wasmtime_config_gc_support_set(config, false);
  api.wasmtime_config_wasm_memory64_set(config, false);
  api.wasmtime_config_wasm_multi_memory_set(config, false);
  return api.wasm_engine_new_with_config(config);
}

void define_import(const Runtime& runtime, const Signature& function) {
  const wt::Wasmtime& api = runtime.api;
  std::vector<wt::ValueType*> types;
  for (const char letter : function.parameters) {
    if (letter != 'n') types.push_back(api.wasm_valtype_new(wt::kI32));
    types.push_back(api.wasm_valtype_new(letter == 'n' ? wt::kI64 : wt::kI32));
  }
  wt::ValueType* const number = api.wasm_valtype_new(wt::kI64);
  wt::Vector<wt::ValueType*> parameters, results;
  api.wasm_valtype_vec_new(&parameters, types.size(), types.data());
  api.wasm_valtype_vec_new(&results, 1, &number);
  wt::FunctionType* type = api.wasm_functype_new(&parameters, &results);
  constexpr std::string_view kFrom = "aspen";
  const wt::Failure* failure = api.wasmtime_linker_define_async_func(
      runtime.linker, kFrom.data(), kFrom.size(), function.name.data(), function.name.size(), type,
      &Instance::on_import, &function, nullptr);
  api.wasm_functype_delete(type);
  ASPEN_ASSERT(failure == nullptr);
}

}  // namespace

Result<const Runtime*> Runtime::open(const std::string& library) {
  // Never destroyed: guests may still run while the process exits.
  static auto* const mutex = new std::mutex;
  static auto* const opened = new std::map<std::string, Runtime>;
  const std::lock_guard lock(*mutex);
  if (const auto found = opened->find(library); found != opened->end()) return &found->second;
  ASPEN_TRY(const wt::Wasmtime api, wt::Wasmtime::load(library));
  Runtime& runtime = opened->emplace(library, Runtime{api}).first->second;
  runtime.engine = make_engine(runtime.api);
  runtime.linker = api.wasmtime_linker_new(runtime.engine);
  for (const Signature& function : kImports) define_import(runtime, function);
  return &runtime;
}

Result<std::shared_ptr<const Compiled>> Compiled::make(const Runtime& runtime, std::string digest,
                                                       BytesView binary) {
  const wt::Wasmtime& api = runtime.api;
  const auto check = [&api](wt::Failure* failure) -> Result<> {
    if (failure == nullptr) return {};
    return fail(Code::INVALID_ARGUMENT, "the module is invalid: {}", api.take(failure));
  };
  ASPEN_TRY(Outline outline, read_outline(binary));
  // Before it is changed, so that the positions in an error are the user's.
  ASPEN_CHECK(check(api.wasmtime_module_validate(runtime.engine, binary.data(), binary.size())));
  const Bytes exposed = expose_state(binary, outline);
  wt::Module* made = nullptr;
  ASPEN_CHECK(check(api.wasmtime_module_new(runtime.engine, exposed.data(), exposed.size(), &made)));
  const std::unique_ptr<wt::Module, void (*)(wt::Module*)> module(made, api.wasmtime_module_delete);
  const std::unique_ptr<wt::Linker, void (*)(wt::Linker*)> linker(api.wasmtime_linker_clone(runtime.linker),
                                                                  api.wasmtime_linker_delete);
  // Standard libraries import WASI functions that most guests never call.
  ASPEN_CHECK(check(api.wasmtime_linker_define_unknown_imports_as_traps(linker.get(), made)));
  wt::Prepared* prepared = nullptr;
  ASPEN_CHECK(check(api.wasmtime_linker_instantiate_pre(linker.get(), made, &prepared)));
  return std::make_shared<const Compiled>(
      Compiled{runtime, std::move(digest), std::move(outline), {prepared, api.wasmtime_instance_pre_delete}});
}

}  // namespace aspen::wasm
