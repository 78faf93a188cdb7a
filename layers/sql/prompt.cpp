#include <fcntl.h>
#include <histedit.h>

#include <clocale>
#include <filesystem>
#include <iostream>

#include "layers/sql/command.hpp"
#include "layers/sql/tokens.hpp"
#include "layers/support/process.hpp"
#include "layers/support/text.hpp"

namespace sql {
namespace {

constexpr int kHistoryLinesMax = 1000;
bool continuing = false;  // a statement is unfinished

// Queries can hold secrets, so only their owner may read the file. Empty if there is no place for it.
std::string history_file() {
  const char *state = std::getenv("XDG_STATE_HOME"), *home = std::getenv("HOME");
  if ((state == nullptr || *state == '\0') && home == nullptr) return "";
  const std::string folder =
      (state != nullptr && *state != '\0' ? state : home + std::string("/.local/state")) + "/aspen";
  std::error_code ignored;
  std::filesystem::create_directories(folder, ignored);
  const std::string path = folder + "/sql_history";
  return layers::Fd(open(path.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) ? path : "";
}

class Editor {
 public:
  Editor() {
    static_cast<void>(std::setlocale(LC_CTYPE, ""));
    editor_ = el_init("aspen", stdin, stdout, stderr);
    history(history_, &event_, H_SETSIZE, kHistoryLinesMax);
    history(history_, &event_, H_SETUNIQUE, 1);
    history(history_, &event_, H_LOAD, file_.c_str());
    el_set(editor_, EL_EDITOR, "emacs");
    el_set(editor_, EL_HIST, history, history_);
    el_set(editor_, EL_PROMPT, +[](EditLine*) { return continuing ? "...> " : "sql> "; });
    el_set(editor_, EL_BIND, "^R", "em-inc-search-prev", nullptr);
    el_set(editor_, EL_SIGNAL, 1);
    // Ctrl-C then ends the read, and not the process.
    struct sigaction action = {};
    action.sa_handler = [](int) {};
    sigaction(SIGINT, &action, &before_);
  }
  Editor(const Editor&) = delete;
  ~Editor() {
    el_end(editor_);
    history_end(history_);
    sigaction(SIGINT, &before_, nullptr);
  }

  // Nothing at the end of input, and an empty text after Ctrl-C.
  std::optional<std::string> read() {
    int count = 0;
    errno = 0;
    if (const char* line = el_gets(editor_, &count)) return line;
    const bool interrupted = count < 0 && errno == EINTR;
    std::cout << std::endl;
    return interrupted ? std::optional<std::string>("") : std::nullopt;
  }

  void remember(const std::string& statement) {
    const size_t first = statement.find_first_not_of(" \t\r\n");
    history(history_, &event_, H_ENTER, statement.substr(first).c_str());
    history(history_, &event_, H_SAVE, file_.c_str());
  }

 private:
  const std::string file_ = history_file();
  History* history_ = history_init();
  HistEvent event_{};
  EditLine* editor_;
  struct sigaction before_ = {};
};

}  // namespace

Strings take_statements(std::string& text) {
  Strings statements;
  size_t begin = 0;
  bool empty = true;
  for (const Token& token : tokenize(text)) {
    const bool ends = token.text == ";";
    if (ends && !empty) statements.push_back(text.substr(begin, token.end - begin));
    if (ends) begin = token.end;
    empty = ends;
  }
  text.erase(0, empty ? text.size() : begin);
  return statements;
}

void prompt(const std::function<void(const std::string&)>& run) {
  constexpr const char* kHelp =
      "End a query with a semicolon. .tables lists the tables, and .quit or Ctrl-D leaves.\n";
  std::cout << kHelp;
  Editor editor;
  std::string text;
  while (const std::optional<std::string> line = editor.read()) {
    const std::string word = text.empty() ? line->substr(0, line->find_first_of(" ;\r\n")) : "";
    if (word == ".quit" || word == ".exit" || word == "quit" || word == "exit") return;
    if (word == ".tables" || word == ".schema") {
      text = "select name, columns from tables;";
    } else if (word.starts_with('.') || word == "help") {
      std::cout << kHelp;
    } else {
      text = line->empty() ? "" : text + *line;
    }
    for (const std::string& statement : take_statements(text)) {
      editor.remember(statement);
      try {
        run(statement);
      } catch (const Error& error) {
        std::cerr << "error: " << layers::safe_message(error.what()) << '\n';
      }
    }
    continuing = !text.empty();
  }
}

}  // namespace sql
