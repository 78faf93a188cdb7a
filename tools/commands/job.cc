// aspen job: submit, result, list, get, logs, history, signal, cancel, terminate, retry, pause, resume,
// purge, kinds.
#include <sstream>
#include <thread>

#include "tools/support/headers.h"
#include "tools/support/job_options.h"
#include "tools/support/json_input.h"
#include "tools/support/workflow_status.h"

namespace aspen::tools {
namespace {

constexpr const char* kJobSubmitHelp = R"(Prints the job's id once it is durable, or with --wait its result.

Examples:
  aspen job submit resize '{"width": 640}' --priority 5 --wait
  aspen job submit thumbnail --raw @photo.jpg --tag gpu --attempt-timeout 2m
  aspen job submit publish --after resize/17
  aspen job submit build --raw make --allow kv-read:ci/ --path /srv/out:rw)";

constexpr const char* kJobListHelp =
    R"(A TIME is an age such as 15m, a date, or a time such as 2026-01-31T12:00:00Z.

Examples:
  aspen job list
  aspen job list resize --state failed --since 1h
  aspen job list --order newest --limit 20)";

constexpr const char* kJobPurgeHelp =
    R"(Deletes succeeded, failed and cancelled jobs with their payloads, logs and results, and frees their
deduplication ids. `aspen blob gc` then collects the blobs of large results. Without --timeout it may
take 10 minutes.

Examples:
  aspen job purge resize
  aspen job purge resize --state succeeded --before 1h)";

constexpr auto kLogPollTime = std::chrono::milliseconds(200);
constexpr int64_t kJobPurgeTimeNs = 600'000'000'000;
constexpr size_t kJobTableRowsMax = 10'000;  // a longer list is printed as several tables

struct JobArguments {
  std::string kind;
  std::string id;
  std::string state;
  std::string signal;
  std::string reason;
  std::string active_id;
  JobPayload payload;
  JobPolicy policy;
  int64_t delay_ns = 0;
  std::string dedup_id;
  std::vector<std::string> after;
  std::vector<std::string> headers;
  StatedRights rights;
  uint32_t limit = 0;
  std::string since, before, order;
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
    if (!op && op.error().code == ASPEN_REMOTE_ERROR)
      op.error().hint = "`aspen job get` shows the stack traces, and `aspen job logs` the log";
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
  auto options =
      arguments.rights.apply(arguments.policy.apply(client.options(aspen_jobs_submit_options_init)));
  const std::vector<const char*> after = c_strings(arguments.after);
  options.delay_ns = arguments.delay_ns;
  options.dedup_id = arguments.dedup_id.c_str();
  options.active_id = arguments.active_id.c_str();
  options.after = after.data();
  options.after_count = after.size();
  TOOLS_TRY(const std::vector<aspen_header_t> headers, split_headers(arguments.headers));
  options.headers = headers.data();
  options.headers_count = headers.size();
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

// 0 if the option was not given.
Result<int64_t> job_time_ms(const char* option, const std::string& text) {
  if (text.empty()) return 0;
  TOOLS_TRY(const int64_t time_ns, parse_time(option, text));
  return std::max<int64_t>(time_ns / 1'000'000, 1);
}

Result<int> job_list(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  aspen_jobs_find_options_t options = client.options(aspen_jobs_find_options_init);
  TOOLS_TRY(options.since_ms, job_time_ms("--since", arguments.since));
  TOOLS_TRY(options.before_ms, job_time_ms("--before", arguments.before));
  options.order = arguments.order.c_str();
  options.limit = arguments.limit;
  const Table empty({"ID", "STATE", "ATTEMPT", "PERCENT", "SUBMITTED", "ERROR"});
  Table table = empty;
  size_t rows = 0;
  for (std::string after; std::ferror(stdout) == 0;) {
    client.restart_deadline();
    TOOLS_TRY(const Op op, client.run(Kind::READ, aspen_jobs_find, options, arguments.kind.c_str(),
                                      arguments.state.c_str(), after.c_str()));
    const auto page = records(aspen_op_jobs_info_list, op);
    for (const aspen_jobs_info_t* job : page) {
      if (common.format == Format::JSON) {
        print_json(job_json(*job));
        continue;
      }
      if (rows > 0 && rows % kJobTableRowsMax == 0) std::exchange(table, empty).print(stdout);
      ++rows;
      table.add({display(job->id, 0), job->state, std::to_string(job->attempt), std::to_string(job->percent),
                 utc_time(static_cast<uint64_t>(job->submitted_ms)), display(job->error, 60)});
    }
    if (page.empty() || page.size() == options.limit) break;
    if (options.limit != 0) options.limit -= static_cast<uint32_t>(page.size());
    after = page.back()->id;
  }
  if (common.format == Format::TABLE) table.print(stdout);
  return kExitOk;
}

// Empty for an administrator without the permission job.
Result<Json> job_failures(MeshClient& client, const std::string& id) {
  Json failures = Json::array();
  const Result<Op> op = jobs_call(client, Kind::READ, aspen_jobs_failures, id.c_str());
  if (!op && op.error().code == ASPEN_PERMISSION_DENIED) return failures;
  if (!op) return std::unexpected(op.error());
  for (const aspen_jobs_failure_t* failure : records(aspen_op_jobs_failure_list, *op)) {
    failures.push_back({{"attempt", failure->attempt},
                        {"time", time_or_null(failure->time_ms)},
                        {"worker", failure->worker},
                        {"error", failure->error},
                        {"trace", failure->trace}});
  }
  return failures;
}

void print_job_failure(const Json& failure) {
  const auto text = [&failure](const char* name) { return failure[name].get<std::string>(); };
  fmt::print("\nattempt {} failed at {} on node {}: {}\n", failure["attempt"].dump(), text("time"),
             text("worker").substr(0, 8), display(text("error"), 0));
  std::istringstream trace(text("trace"));
  for (std::string line; std::getline(trace, line);) {
    std::ranges::replace(line, '\t', ' ');
    fmt::print("    {}\n", escape_controls(line));
  }
}

Result<int> job_get(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, jobs_call(client, Kind::READ, aspen_jobs_get, arguments.id.c_str()));
  const aspen_jobs_info_t& job = *aspen_op_jobs_info(op.get());
  const std::string_view payload(static_cast<const char*>(job.payload), job.payload_size);
  Json document = job_json(job);
  document["headers"] = Json::object();
  for (const aspen_header_t& header : std::span(job.headers, job.headers_count))
    document["headers"][header.name] = header.value;
  document["rights"] = job.rights;
  document["allow"] = texts(job.allow, job.allow_count);
  document["secrets"] = texts(job.secrets, job.secrets_count);
  document["paths"] = texts(job.paths, job.paths_count);
  TOOLS_TRY(const Json failures, job_failures(client, arguments.id));
  TOOLS_TRY(const Json workflow, workflow_status(client, arguments.id));
  if (common.format == Format::JSON) {
    add_bytes(document, "payload", payload);
    document.update(workflow);
    document["failures"] = failures;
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
  print_workflow_status(workflow);
  for (const Json& failure : failures) print_job_failure(failure);
  return kExitOk;
}

// As text, the lines of a failed attempt are followed by its error.
Result<int> job_logs(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  uint32_t reported = 0;  // the last attempt whose failure was printed
  for (uint64_t after = 0;; std::this_thread::sleep_for(kLogPollTime)) {
    TOOLS_TRY(const Op state, jobs_call(client, Kind::READ, aspen_jobs_get, arguments.id.c_str()));
    const aspen_jobs_info_t& job = *aspen_op_jobs_info(state.get());
    Json failures = Json::array();
    if (common.format != Format::JSON && job.attempt > reported) {
      TOOLS_TRY(failures, job_failures(client, arguments.id));
    }
    const auto report_before = [&](uint32_t attempt) {
      for (const Json& failure : failures) {
        const auto failed = failure["attempt"].get<uint32_t>();
        if (failed <= reported || failed >= attempt) continue;
        reported = failed;
        print_reply(fmt::format("attempt {} failed: {}", failed, failure["error"].get<std::string>()), true);
      }
    };
    TOOLS_TRY(const Op op, jobs_call(client, Kind::READ, aspen_jobs_logs, arguments.id.c_str(), after));
    for (const aspen_jobs_log_line_t* line : records(aspen_op_jobs_log_line_list, op)) {
      after = line->number;
      report_before(line->attempt);
      common.format == Format::JSON ? print_json({{"number", after},
                                                  {"time", time_or_null(line->time_ms)},
                                                  {"attempt", line->attempt},
                                                  {"text", line->text}})
                                    : print_reply(line->text, true);
    }
    report_before(UINT32_MAX);
    if (!arguments.follow || job.finished_ms != 0 || client.interrupted() || std::ferror(stdout) != 0)
      return kExitOk;
  }
}

Result<int> job_history(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, jobs_call(client, Kind::READ, aspen_jobs_history, arguments.id.c_str()));
  Table table({"TIME", "ATTEMPT", "KIND", "NAME", "VALUE"});
  for (const aspen_jobs_event_t* event : records(aspen_op_jobs_event_list, op)) {
    if (common.format == Format::JSON) {
      Json document = {{"time", time_or_null(event->time_ms)},
                       {"attempt", event->attempt},
                       {"kind", event->kind},
                       {"name", event->name},
                       {"json", event->json != 0}};
      add_bytes(document, "value", data_of(*event));
      print_json(document);
      continue;
    }
    table.add({event->time_ms != 0 ? utc_time(static_cast<uint64_t>(event->time_ms)) : "",
               std::to_string(event->attempt), event->kind, *event->name != 0 ? display(event->name, 0) : "",
               data_of(*event).empty() ? "" : display(data_of(*event), 60)});
  }
  if (common.format == Format::TABLE) table.print(stdout);
  return kExitOk;
}

Result<int> job_signal(const Common& common, JobArguments& arguments) {
  TOOLS_TRY(const std::string value, arguments.payload.read());
  MeshClient client(common);
  TOOLS_CHECK(jobs_call(client, Kind::WRITE, aspen_jobs_signal, arguments.id.c_str(),
                        arguments.signal.c_str(), value.data(), value.size(), !arguments.payload.raw));
  common.format == Format::JSON ? print_json({{"id", arguments.id}, {"signal", arguments.signal}})
                                : print_reply(arguments.id + " has the signal " + arguments.signal, true);
  return kExitOk;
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

Result<int> job_terminate(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, jobs_call(client, Kind::WRITE, aspen_jobs_terminate, arguments.id.c_str(),
                                   arguments.reason.c_str()));
  const bool changed = aspen_op_jobs_cancelled(op.get())->changed != 0;
  common.format == Format::JSON
      ? print_json({{"id", arguments.id}, {"terminated", changed}})
      : print_reply(arguments.id + (changed ? " is terminated" : " had ended"), true);
  return changed ? kExitOk : kExitNo;
}

Result<int> job_retry(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  TOOLS_CHECK(jobs_call(client, Kind::WRITE, aspen_jobs_retry, arguments.id.c_str()));
  common.format == Format::JSON ? print_json({{"id", arguments.id}})
                                : print_reply(arguments.id + " is ready again", true);
  return kExitOk;
}

template <bool kPaused>
Result<int> job_set_paused(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  TOOLS_TRY(const Op op, jobs_call(client, Kind::WRITE, kPaused ? aspen_jobs_pause : aspen_jobs_resume,
                                   arguments.kind.c_str()));
  const bool changed = aspen_op_jobs_changed(op.get())->changed != 0;
  const char* unchanged = kPaused ? " was paused already" : " was not paused";
  const char* done = kPaused ? " is paused" : " is resumed";
  common.format == Format::JSON
      ? print_json({{"kind", arguments.kind}, {"paused", kPaused}, {"changed", changed}})
      : print_reply(arguments.kind + (changed ? done : unchanged), true);
  return kExitOk;
}

Result<int> job_purge(const Common& common, JobArguments& arguments) {
  MeshClient client(common);
  aspen_jobs_purge_options_t options = client.options(aspen_jobs_purge_options_init);
  TOOLS_TRY(options.before_ms, job_time_ms("--before", arguments.before));
  options.state = arguments.state.c_str();
  TOOLS_CHECK(
      jobs_call(client, Kind::READ, aspen_jobs_kinds, arguments.kind.c_str()));  // fails if nobody answers
  if (!arguments.timed()) client.restart_deadline(kJobPurgeTimeNs);
  TOOLS_TRY(const Op op, client.run(Kind::WRITE, aspen_jobs_purge, options, arguments.kind.c_str()));
  const uint64_t purged = aspen_op_jobs_count(op.get())->jobs;
  common.format == Format::JSON
      ? print_json({{"kind", arguments.kind}, {"purged", purged}})
      : print_reply(fmt::format("purged {} job{} of {}", purged, purged == 1 ? "" : "s", arguments.kind),
                    true);
  return kExitOk;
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
                      {"schedules", kind->schedules},
                      {"paused", kind->paused != 0}});
    }
  }
  print_rows(common.format, "kinds", rows,
             {"name", "blocked", "delayed", "ready", "running", "succeeded", "failed", "cancelled", "workers",
              "paused"});
  return kExitOk;
}

}  // namespace

void add_jobs(Program& program) {
  CLI::App* group = program.group("job", "submit, inspect, retry and cancel jobs",
                                  "Programs and `aspen worker` run the jobs (docs/guides/jobs.md).");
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
  const auto add_by_kind = [&](const char* name, const char* description, decltype(&job_get) run,
                               const char* help) {
    CLI::App* command = add(name, description, run, help);
    command->add_option("KIND", arguments->kind, "the kind of job")->option_text(" ")->required();
    return command;
  };

  CLI::App* submit = add_by_kind("submit", "submit a job", job_submit, kJobSubmitHelp);
  arguments->payload.add_to(submit);
  submit->add_flag("--wait", arguments->wait, "print the result; without --timeout, however long it takes");
  arguments->policy.add_to(submit);
  Program::add_time(submit, "--delay", arguments->delay_ns, "before the first attempt");
  submit->add_option("--dedup-id", arguments->dedup_id, "a retained job with the same id is used instead")
      ->option_text("ID");
  submit
      ->add_option("--active-id", arguments->active_id, "an unfinished job with the same id is used instead")
      ->option_text("ID");
  submit->add_option("--after", arguments->after, "a job that must succeed first; may be repeated")
      ->option_text("ID")
      ->allow_extra_args(false);
  submit->add_option("--header", arguments->headers, "passed to the handler; may be repeated")
      ->option_text("NAME=VALUE")
      ->allow_extra_args(false);
  arguments->rights.add_to(submit);

  add_by_id("result", "wait for a job and print its result", job_result);
  CLI::App* list = add("list", "list jobs; with -o json, one per line", job_list, kJobListHelp);
  list->add_option("KIND", arguments->kind, "default: all")->option_text(" ");
  list->add_option("--state", arguments->state,
                   "blocked, delayed, ready, running, succeeded, failed or cancelled")
      ->option_text("STATE");
  list->add_option("--limit", arguments->limit,
                   "at most so many; with --order 1000 by default, and at most 10000")
      ->option_text("N")
      ->transform(Program::whole_number());
  list->add_option("--since", arguments->since, "only jobs submitted then or later")->option_text("TIME");
  list->add_option("--before", arguments->before, "only jobs submitted earlier")->option_text("TIME");
  list->add_option("--order", arguments->order, "newest or oldest first; default: by kind and number")
      ->option_text("ORDER");
  add_by_id("get", "show a job's state, payload, waits, published values and failed attempts", job_get);
  add_by_id("logs", "print a job's log", job_logs)
      ->add_flag("-f,--follow", arguments->follow, "until the job ends");
  add_by_id("history", "list a job's steps, signals and attempts", job_history);
  CLI::App* signal = add("signal", "send a workflow a value that it waits for", job_signal,
                         "It is kept until the workflow waits for it.\n\nExamples:\n"
                         "  aspen job signal trip/17 approval true");
  signal->add_option("ID", arguments->id, "the job's id")->option_text(" ")->required();
  signal->add_option("NAME", arguments->signal, "the signal's name")->option_text(" ")->required();
  arguments->payload.add_to(signal);
  add_by_id("cancel", "cancel a job; exit with 3 if it had ended", job_cancel);
  add_by_id("terminate", "end a job at once, without compensations; exit with 3 if it had ended",
            job_terminate)
      ->add_option("REASON", arguments->reason, "for the job's error")
      ->option_text(" ");
  add_by_id("retry", "run a failed, cancelled or paused job again", job_retry);
  add_by_kind("pause", "stop handing a kind's jobs to workers", job_set_paused<true>,
              "Running jobs finish, and new ones are accepted.\n\nExamples:\n  aspen job pause resize");
  add_by_kind("resume", "end a kind's pause", job_set_paused<false>, "Examples:\n  aspen job resume resize");
  CLI::App* purge = add_by_kind("purge", "delete a kind's finished jobs", job_purge, kJobPurgeHelp);
  purge->add_option("--state", arguments->state, "only succeeded, failed or cancelled ones")
      ->option_text("STATE");
  purge
      ->add_option("--before", arguments->before, "only jobs that finished earlier: an age, a date or a time")
      ->option_text("TIME");
  add("kinds", "count the jobs of each kind", job_kinds, "Examples:\n  aspen job kinds");
  add_job_worker(program);
  add_job_triggers(program);
}

}  // namespace aspen::tools
