// aspen-sim: the aspen command with the lab linked in. `aspen sim` passes it the whole command line.
#include "tools/support/program.h"

int main(int argc, char** argv) {
  aspen::tools::Program program(aspen::tools::add_sim);
  return program.run(argc, argv);
}
