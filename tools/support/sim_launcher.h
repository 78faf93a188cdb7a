// `aspen sim` runs the program aspen-sim, so that the aspen command builds and ships without the lab.
//
// Thread safety: none; call from main.
#pragma once

namespace aspen::tools {

// If the command line is `aspen sim ...`, replaces this process with the aspen-sim in this program's
// directory. If that fails it returns, and the `sim` command reports the cause.
void exec_if_sim(int argc, char** argv);

}  // namespace aspen::tools
