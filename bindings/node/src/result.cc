#include "result.h"

#include "instance.h"

namespace {

Napi::Object describe(Napi::Env env, int32_t code, const char* message, int32_t applied, bool retryable) {
  Napi::Object object = Napi::Object::New(env);
  object.Set("number", code);
  object.Set("message", message);
  object.Set("applied", applied == ASPEN_APPLIED_NO ? "no" : "maybe");
  object.Set("retryable", Napi::Boolean::New(env, retryable));
  return object;
}

Napi::Value bytes(Napi::Env env, const uint8_t* data, size_t size) {
  return Napi::Buffer<uint8_t>::Copy(env, data, size);
}

Napi::Value bigint(Napi::Env env, uint64_t value) {
  return Napi::BigInt::New(env, value);
}

Napi::Value number(Napi::Env env, uint64_t value) {
  return Napi::Number::New(env, static_cast<double>(value));
}

Napi::Value flag(Napi::Env env, bool value) {
  return Napi::Boolean::New(env, value);
}

using Values = std::initializer_list<Napi::Value>;

// Sets elements of `flat`, from this one on.
void set_values(Napi::Array& flat, size_t first, Values values) {
  for (const Napi::Value& value : values) flat[static_cast<uint32_t>(first++)] = value;
}

Napi::Array array_of(Napi::Env env, Values values) {
  Napi::Array array = Napi::Array::New(env, values.size());
  set_values(array, 0, values);
  return array;
}

// Six elements of `flat`, from this one on.
void set_entry(Napi::Env env, Napi::Array& flat, size_t first, const aspen_entry_t& entry, uint64_t lease) {
  set_values(flat, first,
             {bytes(env, entry.key, entry.key_size), bytes(env, entry.value, entry.value_size),
              bigint(env, entry.create_revision), bigint(env, entry.mod_revision), bigint(env, entry.version),
              bigint(env, lease)});
}

Napi::Value convert_results(Napi::Env env, aspen_op_t* op) {
  size_t count = aspen_op_result_count(op);
  Napi::Array flat = Napi::Array::New(env, 6 * count);
  aspen_result_t result;
  for (size_t i = 0; i < count && aspen_op_result(op, i, &result) == ASPEN_OK; ++i) {
    Napi::HandleScope scope(env);  // a transaction has more results than a scope should hold handles
    // A result has one of the flags, by its kind.
    bool is_set = result.existed != 0 || result.succeeded != 0 || result.more != 0;
    set_values(flat, 6 * i,
               {number(env, static_cast<uint64_t>(result.kind)), flag(env, is_set),
                bigint(env, result.previous_revision), number(env, result.count),
                number(env, result.entry_begin), number(env, result.entry_end)});
  }
  return flat;
}

// Sets `name` to the reply's headers or trailers, if there are any.
void set_metadata(Napi::Object object, const char* name, const aspen_op_t* op,
                  decltype(aspen_op_reply_header)* read) {
  aspen_header_t header;
  if (read(op, 0, &header) == 0) return;
  const auto metadata = Napi::Object::New(object.Env());
  for (size_t i = 0; read(op, i, &header) != 0; ++i) {  // defined, because a header may be named __proto__
    metadata.DefineProperty(Napi::PropertyDescriptor::Value(
        header.name, Napi::String::New(object.Env(), header.value), napi_default_jsproperty));
  }
  object.Set(name, metadata);
}

}  // namespace

Napi::Object failure(Napi::Env env, const aspen_op_t* op) {
  Napi::Object object = describe(env, aspen_op_status(op), aspen_op_message(op), aspen_op_applied(op),
                                 aspen_op_retryable(op) != 0);
  object.Set("revision", bigint(env, aspen_op_revision(op)));
  object.Set("text", aspen_op_text(op));
  if (const char* message = aspen_op_remote_message(op); *message != 0) object.Set("remoteMessage", message);
  set_metadata(object, "headers", op, aspen_op_reply_header);
  set_metadata(object, "trailers", op, aspen_op_reply_trailer);
  return object;
}

Napi::Object failure(Napi::Env env, int32_t code, const char* message) {
  return describe(env, code, message, ASPEN_APPLIED_NO, aspen_error_retryable(code) != 0);
}

Napi::Value rejected(Napi::Env env, int32_t code, const char* message) {
  napi_deferred deferred;
  napi_value promise;
  // It fails when the environment is ending, and then nobody waits. (Napi::Promise would abort the process.)
  if (napi_create_promise(env, &deferred, &promise) != napi_ok) return {};
  napi_reject_deferred(env, deferred, failure(env, code, message));
  return {env, promise};
}

Napi::Value convert_nothing(Napi::Env env, aspen_op_t*) {
  return env.Undefined();
}

Napi::Value convert_text(Napi::Env env, aspen_op_t* op) {
  return Napi::String::New(env, aspen_op_text(op));
}

Napi::Value convert_reply(Napi::Env env, aspen_op_t* op) {
  size_t size = 0;
  const uint8_t* reply = aspen_op_reply(op, &size);
  return bytes(env, reply, size);
}

Napi::Value convert_node(Napi::Env env, aspen_op_t* op) {
  return Instance::of(env).adopt(aspen_op_take_node(op));
}

Napi::Value convert_txn(Napi::Env env, aspen_op_t* op) {
  aspen_txn_t* txn = aspen_op_take_txn(op);
  if (txn != nullptr) return Instance::of(env).adopt(txn);
  Napi::Error::New(env, "the node was closed").ThrowAsJavaScriptException();
  return env.Undefined();
}

Napi::Value convert_commit(Napi::Env env, aspen_op_t* op) {
  size_t count = aspen_op_conflict_count(op);
  Napi::Array conflicts = Napi::Array::New(env, 2 * count);
  aspen_conflict_t conflict;
  for (size_t i = 0; i < count && aspen_op_conflict(op, i, &conflict) == ASPEN_OK; ++i) {
    Napi::HandleScope scope(env);
    set_values(
        conflicts, 2 * i,
        {bytes(env, conflict.start, conflict.start_size), bytes(env, conflict.end, conflict.end_size)});
  }
  return array_of(env,
                  {flag(env, aspen_op_succeeded(op) != 0), bigint(env, aspen_op_revision(op)), conflicts});
}

Napi::Value convert_revision(Napi::Env env, aspen_op_t* op) {
  return bigint(env, aspen_op_revision(op));
}

Napi::Value convert_entries(Napi::Env env, aspen_op_t* op) {
  size_t count = aspen_op_entry_count(op);
  Napi::Array flat = Napi::Array::New(env, 6 * count);
  aspen_entry_t entry;
  for (size_t i = 0; i < count && aspen_op_entry(op, i, &entry) == ASPEN_OK; ++i) {
    Napi::HandleScope scope(env);  // a page holds more entries than a scope should hold handles
    set_entry(env, flat, 6 * i, entry, aspen_op_entry_lease(op, i));
  }
  return flat;
}

Napi::Value convert_write(Napi::Env env, aspen_op_t* op) {
  return array_of(env, {bigint(env, aspen_op_revision(op)), flag(env, aspen_op_succeeded(op) != 0),
                        Napi::Number::New(env, static_cast<double>(aspen_op_failed_condition(op))),
                        convert_entries(env, op), convert_results(env, op)});
}

Napi::Value convert_watch(Napi::Env env, aspen_op_t* op) {
  const auto watch = Napi::External<aspen_watch_t>::New(
      env, aspen_op_take_watch(op), [](Napi::Env, aspen_watch_t* taken) { aspen_watch_free(taken); });
  return array_of(env, {watch, bigint(env, aspen_op_revision(op))});
}

Napi::Value convert_events(Napi::Env env, aspen_op_t* op) {
  size_t count = aspen_op_event_count(op);
  Napi::Array flat = Napi::Array::New(env, 9 * count);
  aspen_watch_event_t event;
  for (size_t i = 0; i < count && aspen_op_watch_event(op, i, &event) == ASPEN_OK; ++i) {
    Napi::HandleScope scope(env);
    auto at = static_cast<uint32_t>(9 * i);
    flat[at] = number(env, static_cast<uint64_t>(event.kind));
    flat[at + 1] = bigint(env, event.revision);
    set_entry(env, flat, at + 2, event.entry, event.lease);
    flat[at + 8] = env.Null();
    if (event.has_previous == 0) continue;
    Napi::Array previous = Napi::Array::New(env, 6);
    set_entry(env, previous, 0, event.previous, 0);
    flat[at + 8] = previous;
  }
  return array_of(env, {bigint(env, aspen_op_revision(op)), flat});
}

Napi::Value convert_leases(Napi::Env env, aspen_op_t* op) {
  size_t count = aspen_op_lease_count(op);
  Napi::Array flat = Napi::Array::New(env, 4 * count);
  aspen_lease_t lease;
  for (size_t i = 0; i < count && aspen_op_lease_at(op, i, &lease) == ASPEN_OK; ++i) {
    Napi::HandleScope scope(env);
    set_values(flat, 4 * i,
               {bigint(env, lease.lease), number(env, static_cast<uint64_t>(lease.ttl_ns)),
                number(env, static_cast<uint64_t>(lease.remaining_ns)), number(env, lease.keys)});
  }
  return array_of(env, {flat, convert_page(env, op), flag(env, aspen_op_more(op) != 0)});
}

Napi::Value convert_jobs(Napi::Env env, aspen_op_t* op) {
  size_t count = aspen_op_job_count(op);
  Napi::Array flat = Napi::Array::New(env, 4 * count);
  aspen_job_t job;
  for (size_t i = 0; i < count && aspen_op_job(op, i, &job) == ASPEN_OK; ++i) {
    Napi::HandleScope scope(env);
    set_values(flat, 4 * i,
               {number(env, static_cast<uint64_t>(job.kind)), bigint(env, job.index),
                Napi::BigInt::New(env, job.time_unix_ns), bytes(env, job.data, job.data_size)});
  }
  return flat;
}

Napi::Value convert_quotas(Napi::Env env, aspen_op_t* op) {
  size_t count = aspen_op_quota_count(op);
  Napi::Array flat = Napi::Array::New(env, 7 * count);
  aspen_quota_t quota;
  for (size_t i = 0; i < count && aspen_op_quota(op, i, &quota) == ASPEN_OK; ++i) {
    Napi::HandleScope scope(env);
    Napi::Object use = Napi::Object::New(env);
    uint64_t used = 0;
    for (size_t kind = 0; const char* name = aspen_op_quota_use(op, i, kind, &used); ++kind)
      use.Set(name, number(env, used));
    set_values(flat, 7 * i,
               {bytes(env, quota.prefix, quota.prefix_size), number(env, quota.bytes_max),
                number(env, quota.keys_max), number(env, quota.bytes), number(env, quota.keys),
                flag(env, aspen_op_quota_counting(op, i) != 0), use});
  }
  return flat;
}

Napi::Value convert_scan(Napi::Env env, aspen_op_t* op) {
  size_t count = aspen_op_entry_count(op);
  Napi::Array values = Napi::Array::New(env, count);
  for (size_t i = 0; i < count; ++i) {
    Napi::HandleScope scope(env);
    size_t size = 0;
    const uint8_t* data = aspen_op_index_value(op, i, &size);
    values[static_cast<uint32_t>(i)] = bytes(env, data, size);
  }
  return array_of(env, {values, convert_page(env, op)});
}

Napi::Value convert_listing(Napi::Env env, aspen_op_t* op) {
  return array_of(env, {convert_entries(env, op), flag(env, aspen_op_more(op) != 0)});
}

Napi::Value convert_page(Napi::Env env, aspen_op_t* op) {
  Napi::Array page = Napi::Array::New(env, 3);
  page[0u] = convert_entries(env, op);
  size_t size = 0;
  const uint8_t* continuation = aspen_op_continuation(op, &size);
  page[1u] = aspen_op_more(op) != 0 ? bytes(env, continuation, size) : env.Null();
  page[2u] = bigint(env, aspen_op_revision(op));
  return page;
}
