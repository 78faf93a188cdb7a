#include "group.h"

#include <aspen.h>

#include "c_call.h"
#include "result.h"

namespace {

const MachinePtr* get_machine(const Napi::Value& value) {
  return value.IsExternal() ? value.As<Napi::External<MachinePtr>>().Data() : nullptr;
}

// newMachine()
Napi::Value new_machine(Info info) {
  auto machine = std::make_shared<Machine>();
  if (aspen_machine_new(&machine->machine) != ASPEN_OK) {
    return type_error(info.Env(), "newMachine: no machine");
  }
  return Napi::External<MachinePtr>::New(info.Env(), new MachinePtr(machine),
                                         [](Napi::Env, MachinePtr* held) { delete held; });
}

// machineNext(machine, tag)
Napi::Value next(Info info) {
  const MachinePtr* machine = get_machine(info[0]);
  if (machine == nullptr) return type_error(info.Env(), "machineNext: machine");
  return Instance::of(info.Env()).next(*machine, static_cast<uint64_t>(get_integer(info[1])));
}

// machineAnswer(machine, index of the job, reply)
Napi::Value answer(Info info) {
  const MachinePtr* machine = get_machine(info[0]);
  auto reply = get_bytes(info[2]);
  if (machine == nullptr || !reply) return type_error(info.Env(), "machineAnswer: arguments");
  aspen_job_answer((*machine)->jobs, static_cast<size_t>(get_integer(info[1])), reply->data, reply->size);
  return info.Env().Undefined();
}

// machineRefuse(machine, index of the job, message)
Napi::Value refuse(Info info) {
  const MachinePtr* machine = get_machine(info[0]);
  auto message = get_text(info[2]);
  if (machine == nullptr || !message) return type_error(info.Env(), "machineRefuse: arguments");
  aspen_job_refuse((*machine)->jobs, static_cast<size_t>(get_integer(info[1])), message->c_str());
  return info.Env().Undefined();
}

// machineEnd(machine): what it has not answered is refused
Napi::Value end(Info info) {
  const MachinePtr* machine = get_machine(info[0]);
  if (machine == nullptr) return type_error(info.Env(), "machineEnd: machine");
  (*machine)->end();
  return info.Env().Undefined();
}

// groupOpen(node, tag, timeoutNs, consistency, group, machine, found)
Napi::Value open(Info info) {
  auto call = Call::from(info);
  uint64_t group = get_uint64(info[4]);
  const MachinePtr* machine = get_machine(info[5]);
  if (!call || machine == nullptr) return type_error(info.Env(), "groupOpen: arguments");
  uint8_t found = get_flag(info[6]) ? 1 : 0;
  return call->start(info.Env(), convert_nothing, aspen_group_open, group, (*machine)->machine, found,
                     &call->options);
}

// groupOpenNamed(node, tag, timeoutNs, consistency, name, key, machine, found)
Napi::Value open_named_group(Info info) {
  auto call = Call::from(info);
  auto name = get_text(info[4]);
  auto key = get_bytes(info[5]);
  const MachinePtr* machine = get_machine(info[6]);
  if (!call || !name || !key || machine == nullptr)
    return type_error(info.Env(), "groupOpenNamed: arguments");
  uint8_t found = get_flag(info[7]) ? 1 : 0;
  return call->start(info.Env(), convert_nothing, aspen_group_open_named, name->c_str(), key->data, key->size,
                     (*machine)->machine, found, &call->options);
}

// groupNumber(name)
Napi::Value group_number(Info info) {
  auto name = get_text(info[0]);
  if (!name) return type_error(info.Env(), "groupNumber: arguments");
  return Napi::BigInt::New(info.Env(), aspen_group_number(name->c_str()));
}

}  // namespace

void add_group_functions(Napi::Object exports) {
  add_function(exports, "newMachine", new_machine);
  add_function(exports, "machineNext", next);
  add_function(exports, "machineAnswer", answer);
  add_function(exports, "machineRefuse", refuse);
  add_function(exports, "machineEnd", end);
  add_function(exports, "groupOpen", open);
  add_function(exports, "groupOpenNamed", open_named_group);
  add_function(exports, "groupNumber", group_number);
  add_call<aspen_group_close, convert_nothing, get_uint64>(exports, "groupClose");  // group
  add_call<aspen_group_leave, convert_nothing, get_uint64>(exports, "groupLeave");  // group
  // (group, command)
  add_call<aspen_group_propose, convert_reply, get_uint64, get_bytes>(exports, "groupPropose");
  // (group, question)
  add_call<aspen_group_query, convert_reply, get_uint64, get_bytes>(exports, "groupQuery");
}
