#include "tools/program.h"
#include "tools/sim_launcher.h"

int main(int argc, char** argv) {
  aspen::tools::exec_if_sim(argc, argv);
  aspen::tools::Program program;
  return program.run(argc, argv);
}
