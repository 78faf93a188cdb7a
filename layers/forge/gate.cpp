// The service that commits for tickets which may not write a repository's rows, and its client.
//
// The request is a stream: a JSON head, then the pack. The reply lists the refusals, or has an error.
#include <fcntl.h>
#include <unistd.h>

#include "layers/forge/push.hpp"

namespace forge {
namespace {

constexpr size_t kGatePartBytes = 256 << 10;
constexpr uint32_t kGatePushesMax = 16;
constexpr uint32_t kGateWaitingMax = 256;
constexpr std::chrono::minutes kGatePauseMax{5};
// Gates of earlier releases offer only `push`, under the default store's name whichever store they serve.
constexpr const char* kPushInStore = "push_in_store";

// Feeds the parts of a request into a pipe, from which git reads.
void receive_parts(const Repository& repository, Push& push, aspen::Parts& parts, const Strings& writable) {
  int ends[2];
  if (pipe2(ends, O_CLOEXEC) != 0) throw Error(Code::kOverloaded, "the gate is out of file descriptors");
  layers::Fd input(ends[0]), output(ends[1]);
  push.pack = input.get();
  std::exception_ptr failure;
  {
    const std::jthread receiver([&] {
      try {
        receive(repository, repository.read(), push, writable);
      } catch (...) {
        failure = std::current_exception();
      }
      input.close();
    });
    const layers::Fd feed = std::move(output);  // closes before the join
    while (const auto part = parts.read(kGatePauseMax)) {
      if (!layers::write_all(feed.get(), part->data)) break;
    }
  }
  if (failure) std::rethrow_exception(failure);
}

Json answer_push(Forge forge, aspen::Call& call, aspen::Parts& parts) {
  forge.stop = call.stop_token();
  const Json head = layers::parse_json(parts.read(kGatePauseMax).value_or(aspen::RpcBody{}).data);
  const Repository repository(forge, field<string>(head, "repo"), field<string>(head, "repo_id"));
  if (!call.allows(forge.node.name_in_store("kv-read"), repository.key("")))
    throw Error(Code::kPermissionDenied, "the ticket may not read the repository " + repository.name);
  Push push{{}, field<bool>(head, "atomic")};
  push.discard = field<bool>(head, "discard", false);
  push.unchecked = field<bool>(head, "unchecked", false);
  for (const Strings& update : field<std::vector<Strings>>(head, "updates")) {
    if (update.size() != 3 || push.updates.size() == kUpdatesMax)
      throw Error(Code::kInvalidArgument, "a push has at most 5000 updates, each a ref and two ids");
    push.updates.push_back({update[0], update[1], update[2]});
  }
  const Strings writable = call.prefixes(forge.node.name_in_store("kv-write"));
  if (field<bool>(head, "pack")) {
    receive_parts(repository, push, parts, writable);
  } else {
    receive(repository, repository.read(), push, writable);
  }
  Strings refusals;
  for (const Update& update : push.updates) refusals.push_back(update.refusal);
  return {{"refusals", refusals}};
}

// An earlier release's gate is the last resort. One of another store refuses the repository's id.
string gate_target(const Forge& forge) {
  const string name = gate_name(forge);
  const auto is_current = [&](const aspen::ServiceInfo& service) {
    return service.name == name && std::ranges::count(service.methods, kPushInStore) > 0;
  };
  const bool current = forge.node.store_name().empty() &&
                       std::ranges::any_of(forge.node.rpc_services({forge.timeout}).get(), is_current);
  return name + "." + (current ? kPushInStore : "push");
}

void push_through_gate(const Repository& repository, const Snapshot& snapshot, Push& push) {
  const Forge& forge = repository.forge;
  Json head{{"repo", repository.name}, {"repo_id", snapshot.meta.id}, {"atomic", push.atomic},
            {"discard", push.discard}, {"unchecked", push.unchecked}, {"pack", push.pack >= 0}};
  for (const Update& update : push.updates)
    head["updates"].push_back(Strings{update.ref, update.old_id, update.new_id});
  auto opened = forge.node.rpc_open(gate_target(forge), false, {.duration_max = kGitTimeMax}).result();
  if (!opened) {
    throw Error(opened.error().code,
                "this ticket pushes through `aspen repo serve`, which must be running: " +
                    string(opened.error().what()));
  }
  // A failed send means that the call has ended, and the reply says why.
  const aspen::Options patient{kGitTimeMax};
  for (string part = layers::json_text(head); !part.empty() && opened->send(part, {}, patient).result();)
    part = push.pack >= 0 ? read_some(push.pack, kGatePartBytes) : "";
  static_cast<void>(opened->finish(patient).result());
  const Json reply = layers::parse_json(opened->read().value_or(aspen::RpcBody{}).data);
  if (reply.contains("error"))
    throw Error(static_cast<Code>(field<int>(reply, "code")), field<string>(reply, "error"));
  const Strings refusals = field<Strings>(reply, "refusals");
  for (size_t i = 0; i < push.updates.size(); ++i) push.updates[i].refusal = refusals.at(i);
}

}  // namespace

string gate_name(const Forge& forge) {
  return forge.node.name_in_store(forge.prefix + "_gate");
}

aspen::Server serve_gate(const Forge& forge) {
  const auto push = [forge](aspen::Call& call, aspen::Parts& parts) {
    try {
      return layers::json_reply(answer_push(forge, call, parts));
    } catch (const Error& error) {
      return layers::json_reply({{"error", explain(error)}, {"code", static_cast<int>(error.code)}});
    }
  };
  return forge.node.serve(gate_name(forge), {{"push", push}, {kPushInStore, push}},
                          {.concurrency_max = kGatePushesMax, .queue_max = kGateWaitingMax});
}

void submit(const Repository& repository, Snapshot snapshot, Push& push) {
  if (push.updates.size() > kUpdatesMax)
    throw Error(Code::kLimitExceeded, "a push changes at most 5000 refs; push fewer");
  const aspen::Node& node = repository.forge.node;
  const Strings writable = own_prefixes(node, "kv-write");
  if (covers(writable, repository.key("")) && covers(own_prefixes(node, "blob-write"), repository.pin()) &&
      covers(own_prefixes(node, "coordinate"), repository.queue()))
    return receive(repository, std::move(snapshot), push, writable);
  if (!covers(own_prefixes(node, "call"), gate_name(repository.forge) + '\0')) {  // also as an exact name
    throw Error(Code::kPermissionDenied, "the ticket may not push to " + repository.name +
                                             "; `aspen repo ticket --role write` makes one that may");
  }
  push_through_gate(repository, snapshot, push);
}

}  // namespace forge
