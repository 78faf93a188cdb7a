// An example plug-in: numbered notes under a prefix. README.md is its guide.
#include <aspen/plugin.hpp>
#include <iostream>

namespace {

constexpr size_t kNoteBytesMax = 4096;

class Notes {
 public:
  explicit Notes(aspen::PluginCall& start)
      : prefix_(start.claim_prefix(start.setting("prefix"))), added_(start.metric("added_total")) {}

  aspen::Body add(aspen::PluginCall& call) const {
    if (call.json || call.data.empty() || call.data.size() > kNoteBytesMax)
      throw aspen::BadRequest("send a note as 1 to 4096 raw bytes", aspen::Applied::kNo);
    const std::string number = call.node.transact([&](aspen::Transaction& txn) {
      const std::optional<aspen::Entry> last = call.wait(txn.get(prefix_ + "last"));
      std::string next = std::to_string(last ? std::stoull(last->value) + 1 : 1);
      txn.put(prefix_ + "last", next);
      txn.put(prefix_ + "note/" + std::string(20 - next.size(), '0') + next, call.data);
      return next;
    });
    ++added_;
    return aspen::json(number);
  }

  void list(aspen::PluginCall& call) const {
    for (const aspen::Entry& entry : call.node.kv_scan({.prefix = prefix_ + "note/"})) call.send(entry.value);
  }

 private:
  const std::string prefix_;
  const aspen::PluginMetric added_;
};

int jot(aspen::PluginCommand& command) {
  if (command.arguments == aspen::Strings{"--help"}) {
    std::cout << "Usage: aspen jot [NOTE...]\n\nAdds the notes. Without any, prints all notes.\n";
    return 0;
  }
  for (const std::string& note : command.arguments) {
    if (note.starts_with('-')) throw aspen::UsageError("there is no option `" + note + "`");
  }
  const aspen::Node node = command.load();
  for (const std::string& note : command.arguments) node.plugin_call("notes.add", note).get();
  if (!command.arguments.empty()) return 0;
  for (const aspen::PluginBody& note : node.plugin_call_stream("notes.list", "").get())
    std::cout << note.data << '\n';
  return 0;
}

}  // namespace

ASPEN_PLUGIN(aspen::Plugin<Notes>("notes", "1.0.0", "keep numbered notes")
                 .setting("prefix", "notes/", "where the keys are")
                 .method("add", &Notes::add, "store a note, and reply with its number")
                 .stream("list", &Notes::list, "send all notes, oldest first")
                 .metric("added_total", "notes added through this node")
                 .command("jot", jot, "add notes, or print them"))
