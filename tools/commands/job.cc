// aspen job: submit, result, list, get, logs, cancel, kinds.
#include <thread>

#include "tools/support/job_options.h"
#include "tools/support/json_input.h"

namespace aspen::tools {
namespace {

constexpr const char* kJobSubmitHelp = R"(Prints the job's id once it is durable, or with --wait its result.

Examples:
  aspen job submit resize '{"width": 640}' --priority 5 --wait
  aspen job submit thumbnail --raw @photo.jpg --tag gpu --attempt-timeout 2m
  aspen job submit publish --after resize/17)";

constexpr auto kLogPollTime = std::chrono::milliseconds(200);

struct JobArguments {
  std::string kind;
  std::string id;
  std::string state;
  JobPayload payload;
  JobPolicy policy;
  int64_t delay_ns = 0;
  std::string dedup_id;
  std::vector<std::string> after;
  bool wait = false;
  bool follow = false;
  std::vector<const CLI::Option*> timeouts;

  bool timed() const {
    return std::ranges::any_of(timeouts, [](const CLI::Option* option) { return option->count() > 0; });
  }
};

// Without --timeout it waits as long as the job takes.
Result<int> print_job_result(MeshClient& client, const Common& common, const std::string& id, bool timed) {
  for (;;) {
    Result<Op> op = jobs_call(client, Kind::READ, aspen_jobs_result, id.c_str());
    if (!op && op.error().code == ASPEN_DEADLINE_EXCEEDED && !timed) continue;
    if (!op && op.error().code == ASPEN_DEADLINE_EXCEEDED)
      op.error().hint = "the job goes on; wait again with `aspen job result`";
    if (!op && op.error().code == ASPEN_REMOTE_ERROR) op.error().hint = "see `aspen job logs`";
    if (!op) return std::unexpected(op.error());
    const aspen_jobs_value_t& result = *aspen_op_jobs_value(op->get());
    if (result.json != 0 && check_json(data_of(result))) {
      std::puts(json_line(data_of(result)).c_str());
    } else if (common.format == Format::JSON) {
      Json document;
      add_bytes(document, "data", data_of(result));
      print_json(document);
    } else {
      print_reply(data_of(result), false);
    }
    return kExitOk;
  }
}

Result<int> job_submit(const Common& common, JobArguments& arguments) {
  TOOLS_TRY(const std::string payload, arguments.payload.read());
  MeshClient client(common);
  auto options = arguments.policy.apply(client.options(aspen_jobs_submit_options_init));
  const std::vector<const char*> after = c_strings(arguments.after);
  options.delay_ns = arguments.delay_ns;
  options.dedup_id = arguments.dedup_id.c_str();
  options.after = after.data();
  options.after_count = after.size();
  const aspen_bytes_t bytes{payload.data(), payload.size()};
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_jobs_submit, options, arguments.kind.c_str(), &bytes,
                                    size_t{1}, !arguments.payload.raw));
  const std::string id = records(aspen_op_jobs_submitted_list, op)[0]->id;
  if (arguments.wait) return print_job_result(client, common, id, arguments.timed());
  common.format == Format::JSON ? print_json({{"id", id}}) : print_reply(id, true);
  return kExitOk;
}

Result<int> job_result(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(
      jobs_call(client, Kind::READ, aspen_jobs_get, arguments.id.c_str()));  // fails if nobody answers
  return print_job_result(client, common, arguments.id, arguments.timed());
}

Json job_json(const aspen_jobs_info_t& job) {
  return {{"id", job.id},
          {"state", job.state},
          {"priority", job.priority},
          {"tags", texts(job.tags, job.tags_count)},
          {"attempt", job.attempt},
          {"attempts_max", job.attempts_max},
          {"steps", job.steps},
          {"percent", job.percent},
          {"note", job.note},
          {"error", job.error},
          {"worker", job.worker},
          {"submitted", time_or_null(job.submitted_ms)},
          {"started", time_or_null(job.started_ms)},
          {"finished", time_or_null(job.finished_ms)},
          {"tick", time_or_null(job.tick_ms)},
          {"result_blob", job.result_blob}};
}

Result<int> job_list(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  for (std::string after; std::ferror(stdout) == 0;) {
    TOOLS_TRY(const Op op, jobs_call(client, Kind::READ, aspen_jobs_list, arguments.kind.c_str(),
                                     arguments.state.c_str(), after.c_str()));
    const auto page = records(aspen_op_jobs_info_list, op);
    Table table({"ID", "STATE", "ATTEMPT", "PERCENT", "SUBMITTED", "ERROR"});
    for (const aspen_jobs_info_t* job : page) {
      if (common.format == Format::JSON) print_json(job_json(*job));
      table.add({display(job->id, 0), job->state, std::to_string(job->attempt), std::to_string(job->percent),
                 utc_time(static_cast<uint64_t>(job->submitted_ms)), display(job->error, 60)});
    }
    if (common.format == Format::TABLE) table.print(stdout, after.empty());
    if (page.empty()) break;
    after = page.back()->id;
  }
  return kExitOk;
}

Result<int> job_get(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, jobs_call(client, Kind::READ, aspen_jobs_get, arguments.id.c_str()));
  const aspen_jobs_info_t& job = *aspen_op_jobs_info(op.get());
  const std::string_view payload(static_cast<const char*>(job.payload), job.payload_size);
  Json document = job_json(job);
  if (common.format == Format::JSON) {
    add_bytes(document, "payload", payload);
    print_json(document);
    return kExitOk;
  }
  std::vector<std::pair<std::string, std::string>> fields;
  for (const auto& [name, value] : document.items()) {
    if (!value.empty() && value != "")
      fields.emplace_back(name, display(value.is_string() ? value.get<std::string>() : value.dump(), 0));
  }
  fields.emplace_back("payload", display(payload, 200));
  print_fields(fields);
  return kExitOk;
}

Result<int> job_logs(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  for (uint64_t after = 0;; std::this_thread::sleep_for(kLogPollTime)) {
    TOOLS_TRY(const Op state, jobs_call(client, Kind::READ, aspen_jobs_get, arguments.id.c_str()));
    TOOLS_TRY(const Op op, jobs_call(client, Kind::READ, aspen_jobs_logs, arguments.id.c_str(), after));
    for (const aspen_jobs_log_line_t* line : records(aspen_op_jobs_log_line_list, op)) {
      after = line->number;
      common.format == Format::JSON ? print_json({{"number", after},
                                                  {"time", time_or_null(line->time_ms)},
                                                  {"attempt", line->attempt},
                                                  {"text", line->text}})
                                    : print_reply(line->text, true);
    }
    const bool ended = aspen_op_jobs_info(state.get())->finished_ms != 0;
    if (!arguments.follow || ended || client.interrupted() || std::ferror(stdout) != 0) return kExitOk;
  }
}

Result<int> job_cancel(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, jobs_call(client, Kind::WRITE, aspen_jobs_cancel, arguments.id.c_str()));
  const bool changed = aspen_op_jobs_cancelled(op.get())->changed != 0;
  common.format == Format::JSON
      ? print_json({{"id", arguments.id}, {"cancelled", changed}})
      : print_reply(arguments.id + (changed ? " is cancelled" : " had ended or was ending"), true);
  return changed ? kExitOk : kExitNo;
}

Result<int> job_kinds(const Common& common, JobArguments& /*arguments*/) {
  MeshClient client(common);
  Json rows = Json::array();
  std::string after;
  for (size_t before = SIZE_MAX; std::exchange(before, rows.size()) != rows.size();) {
    TOOLS_TRY(const Op op, jobs_call(client, Kind::READ, aspen_jobs_kinds, after.c_str()));
    for (const aspen_jobs_kind_info_t* kind : records(aspen_op_jobs_kind_info_list, op)) {
      after = kind->name;
      rows.push_back({{"name", kind->name},
                      {"blocked", kind->blocked},
                      {"delayed", kind->delayed},
                      {"ready", kind->ready},
                      {"running", kind->running},
                      {"succeeded", kind->succeeded},
                      {"failed", kind->failed},
                      {"cancelled", kind->cancelled},
                      {"workers", kind->workers},
                      {"schedules", kind->schedules}});
    }
  }
  print_rows(
      common.format, "kinds", rows,
      {"name", "blocked", "delayed", "ready", "running", "succeeded", "failed", "cancelled", "workers"});
  return kExitOk;
}

}  // namespace

void add_jobs(Program& program) {
  CLI::App* group = program.group("job", "submit, inspect and cancel jobs",
                                  "Programs and `aspen worker` run the jobs (docs/jobs.md).");
  auto arguments = std::make_shared<JobArguments>();
  const auto add = [&](const char* name, const char* description, decltype(&job_get) run,
                       const std::string& help) {
    CLI::App* command = program.command(group, name, description, help, [&program, arguments, run] {
      return run(program.common(), *arguments);
    });
    program.add_network(command, "for each operation");
    arguments->timeouts.push_back(command->get_option("--timeout"));
    return command;
  };
  const auto add_by_id = [&](const char* name, const char* description, decltype(&job_get) run) {
    CLI::App* command = add(name, description, run, fmt::format("Examples:\n  aspen job {} resize/17", name));
    command->add_option("ID", arguments->id, "the job's id")->option_text(" ")->required();
    return command;
  };

  CLI::App* submit = add("submit", "submit a job", job_submit, kJobSubmitHelp);
  submit->add_option("KIND", arguments->kind, "the kind of job")->option_text(" ")->required();
  arguments->payload.add_to(submit);
  submit->add_flag("--wait", arguments->wait, "print the result; without --timeout, however long it takes");
  arguments->policy.add_to(submit);
  Program::add_time(submit, "--delay", arguments->delay_ns, "before the first attempt");
  submit->add_option("--dedup-id", arguments->dedup_id, "a retained job with the same id is used instead")
      ->option_text("ID");
  submit->add_option("--after", arguments->after, "a job that must succeed first; may be repeated")
      ->option_text("ID")
      ->allow_extra_args(false);

  add_by_id("result", "wait for a job and print its result", job_result);
  CLI::App* list = add("list", "list jobs; with -o json, one per line", job_list,
                       "Examples:\n  aspen job list\n  aspen job list resize --state failed");
  list->add_option("KIND", arguments->kind, "default: all")->option_text(" ");
  list->add_option("--state", arguments->state,
                   "blocked, delayed, ready, running, succeeded, failed or cancelled")
      ->option_text("STATE");
  add_by_id("get", "show a job's state and payload", job_get);
  add_by_id("logs", "print a job's log", job_logs)
      ->add_flag("-f,--follow", arguments->follow, "until the job ends");
  add_by_id("cancel", "cancel a job; exit with 3 if it had ended", job_cancel);
  add("kinds", "count the jobs of each kind", job_kinds, "Examples:\n  aspen job kinds");
  add_job_worker(program);
  add_job_triggers(program);
}

}  // namespace aspen::tools
