// usage: servers SCENE KIND [local]
// Runs a Server of that kind in a scene, and exits with 7. The Server and its node are static, unless
// `local`.
#include <sys/resource.h>
#include <sys/wait.h>

#include <aspen.hpp>
#include <filesystem>
#include <iostream>

namespace {

using namespace std::chrono_literals;

constexpr int kDone = 7;
void (*handle)() = [] {};

std::string answer() {
  handle();
  return "1";
}

struct Handler : aspen::Actor, aspen::Daemon, aspen::StateMachine {
  std::string call(const aspen::ActorCall&) override { return answer(); }
  std::string process(const aspen::Event&) override { return answer(); }
  std::string apply(std::string_view, uint64_t, aspen::Duration) override { return answer(); }
  std::string query(std::string_view) override { return "0"; }
  std::string snapshot() override { return "0"; }
  std::string save() override { return "0"; }
  void restore(const std::string&, uint32_t) override {}
  void load(std::string_view) override {}
};

aspen::Server serve(const aspen::Node& node, const std::string& kind) {
  static auto* const machine = new Handler();
  if (kind == "service") return node.serve(kind, {{"run", [](const std::string&) { return answer(); }}});
  if (kind == "actor") return node.host_actors<Handler>(kind);
  if (kind == "daemon") return node.host<Handler>(kind, {.version = 1});
  if (kind == "queue") return node.consume(kind, [](const aspen::QueueItem&) { answer(); });
  if (kind == "machine") return node.replicate(7, *machine, true);
  if (kind == "job") return node.work(kind, [](aspen::Job&) { return answer(); });
  return node.workflow(kind, [kind](aspen::Workflow& flow) {
    if (kind == "step") return flow.step_of("one", answer).result();
    return flow.spawn([](aspen::Workflow&) { return answer(); }).result();
  });
}

// Makes the handler run. Destroying the result may cancel that.
aspen::detail::Pending request(const aspen::Node& node, const std::string& kind) {
  if (kind == "service") return node.rpc_call("service.run", "");
  if (kind == "actor") return node.actor_call(kind, "a", "run", "[]");
  if (kind == "queue") return node.queue_put(kind, {""});
  if (kind == "machine") return node.group_propose(7, "1");
  if (kind != "daemon") return node.jobs_submit(kind, {""});
  node.daemon_spawn(kind, "d").get();
  return node.daemon_call("d", "");
}

std::atomic<bool> entered;

void wait_until_entered() {
  while (!entered) std::this_thread::sleep_for(1ms);
}

void allow_threads(rlim_t more) {
  std::this_thread::sleep_for(50ms);  // the kernel counts a joined thread a little longer
  rlimit limit{};
  getrlimit(RLIMIT_NPROC, &limit);
  limit.rlim_cur =
      more + static_cast<rlim_t>(std::distance(std::filesystem::directory_iterator("/proc/self/task"), {}));
  setrlimit(RLIMIT_NPROC, &limit);
}

// Prints each refusal, and then serves with the fewest threads.
void starve(const aspen::Node& node, const std::string& kind) {
  handle = [] { entered = true; };
  const bool is_workflow = kind == "step" || kind == "branch";
  const aspen::JobsSubmitOptions options{.attempts_max = is_workflow ? 2U : 1U};
  const std::string job =
      is_workflow || kind == "job" ? node.jobs_submit(kind, {""}, false, options).get()[0].id : "";
  std::optional<aspen::Server> server;
  for (rlim_t more = 0; !server; ++more) {
    allow_threads(more);
    try {
      server = serve(node, kind);
    } catch (const aspen::Error& error) {
      std::cout << error.name() << ": " << error.what() << '\n';
    }
  }
  if (is_workflow) {
    while (node.jobs_get(job).get().error.empty()) std::this_thread::sleep_for(10ms);
    std::cout << "attempt: " << node.jobs_get(job).get().error << '\n';
    allow_threads(8);
  }
  if (job.empty()) request(node, kind).wait_for(30s);
  if (!job.empty()) node.jobs_result(job).get();
  wait_until_entered();
}

aspen::Task<> put(aspen::Node node) {
  const auto op = node.kv_put("k", "v");
  co_await op;
}

struct Program {
  ~Program() {
    if (task) put(*node).get();
  }
  std::optional<aspen::Node> node;
  std::optional<aspen::Server> server;
  std::optional<aspen::Task<>> task;
} global;

}  // namespace

int main(int count, char** words) {
  alarm(60);
  const std::string scene = words[1];
  const std::string kind = words[2];
  Program local;
  Program& program = count > 3 ? local : global;
  const aspen::Node& node = program.node.emplace(aspen::open("data").get());
  if (scene == "starved") {
    starve(node, kind);
    return kDone;
  }
  handle = [] {
    entered = true;
    std::this_thread::sleep_for(100ms);
    std::puts("finished");
  };
  if (scene == "handler-exits") handle = [] { exit(kDone); };
  program.server = serve(node, kind);
  const auto pending = request(node, kind);
  if (scene == "handler-exits") program.server->wait();
  wait_until_entered();
  if (scene == "task") program.task = put(node);
  if (scene == "child-exits" && fork() != 0) {
    int status = 0;
    wait(&status);
    return WEXITSTATUS(status);
  }
  if (scene != "thread-exits") return kDone;
  std::thread([] {
    std::this_thread::sleep_for(50ms);
    exit(kDone);
  }).detach();
  program.server->wait();
}
