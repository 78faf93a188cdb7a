#include "layers/ci/nickel.hpp"

namespace ci {
namespace {

constexpr Duration kNickelTimeout = 20s;
constexpr uint64_t kNickelMemoryBytes = uint64_t{1} << 30U;
constexpr size_t kNickelErrorBytesMax = 4096;
constexpr const char* kNickelMissing =
    "the runner lacks Nickel; `pip install --target DIR py-nickel` and give it --nickel DIR";

// Exits with 3 after printing the user's mistake, with 4 without Nickel, and with 5 if the disk fails.
constexpr const char* kNickelDriver = R"py(
import json, re, sys
sys.path.insert(0, "/nickel")
name = sys.argv[1]
try:
    from nickel import NickelException, run
except ImportError:
    sys.exit(4)
try:
    document = run("import " + json.dumps("/work/" + name, ensure_ascii=False))
except NickelException as error:
    text = re.sub(r"\x1b\[[0-9;]*m", "", str(error)).replace("/work/", "").strip().removeprefix("error: ")
    place = re.search(re.escape(name) + r":\d+", text) or re.search(r"[^\s<>]+\.ncl:\d+", text)
    print(f"{place[0] if place else name}: {text}", end="")
    sys.exit(3)
try:
    with open("/tmp/pipeline.json", "w", encoding="utf-8") as file:
        file.write(document)
except OSError as error:
    print(error, end="")
    sys.exit(5)
)py";

}  // namespace

Json evaluate_nickel(Sandbox box, const Folder& folder, const string& file, const Host& host,
                     const std::stop_token& stop) {
  if (sandbox_program("python3").empty())
    throw NickelMissing(file + ": Nickel needs Python; install the package python3 on the runner");
  if (!host.nickel.empty()) box.mount_readable({{"/nickel", host.nickel}});
  box.command = {"python3", "-I", "-c", kNickelDriver, file};
  box.memory_bytes = kNickelMemoryBytes;
  string said;
  box.output = [&](string_view bytes) { said += bytes.substr(0, kNickelErrorBytesMax - said.size()); };
  box.keep_going = [deadline = Clock::now() + kNickelTimeout] { return Clock::now() < deadline; };
  std::optional<int> status;
  try {
    status = box.run(stop);
  } catch (const Error& error) {
    if (error.code != Code::kLimitExceeded) throw;
  }
  if (stop.stop_requested()) throw Error(Code::kCancelled, "Nickel was stopped");
  if (status == 3) throw PipelineError(said);
  if (status == 4) throw NickelMissing(file + ": " + kNickelMissing);
  if (status == 5) throw Error(Code::kIo, "cannot write Nickel's result: " + said);
  if (status != 0) {
    throw PipelineError(file + ": Nickel did not finish within 20 s and 1 GiB; look for endless recursion" +
                        (said.empty() ? "" : ": " + said));
  }
  const string text = folder.read("tmp/pipeline.json", kPipelineBytesMax + 1);
  if (text.size() > kPipelineBytesMax) throw PipelineError(file + ": its value is larger than 1 MiB");
  return parse_json_pipeline({file + " as JSON", text});
}

}  // namespace ci
