/* The simulation library from C: virtual time, faults, leaks, and refusals. */
#include <aspen_sim.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CHECK(condition) check((condition), #condition, __LINE__)

static const int64_t kSecond = 1000000000;

static void check(int holds, const char* text, int line) {
  if (holds) return;
  (void)fprintf(stderr, "line %d: %s\n", line, text);
  abort();
}

static int32_t finish(aspen_op_t* op) {
  aspen_op_wait(op, -1);
  const int32_t status = aspen_op_status(op);
  aspen_op_free(op);
  return status;
}

static aspen_sim_t* new_sim(const char* seeds) {
  aspen_sim_options_t options;
  aspen_sim_options_init(&options, sizeof options);
  options.seeds = seeds;
  options.timelines = "simulation_c_test.timelines";
  aspen_sim_t* sim = NULL;
  aspen_sim_new(&options, &sim);
  return sim;
}

static aspen_node_t* open_node(int32_t mode, const char* ticket, const char* dir) {
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  options.mode = mode;
  options.ticket = ticket;
  options.dir = dir;
  aspen_op_t* op = NULL;
  aspen_node_open(&options, NULL, 0, &op);
  aspen_op_wait(op, -1);
  aspen_node_t* node = aspen_op_take_node(op);
  aspen_op_free(op);
  CHECK(node != NULL);
  return node;
}

static int32_t put(aspen_node_t* node) {
  aspen_op_t* op = NULL;
  aspen_kv_put(node, "k", 1, "v", 1, NULL, NULL, 0, &op);
  return finish(op);
}

static void test_a_write_needs_a_quorum(void) {
  aspen_sim_t* sim = new_sim("1..2");
  int runs = 0;
  for (; aspen_sim_next(sim); ++runs) {
    aspen_node_t* node = open_node(ASPEN_MODE_CLIENT, aspen_sim_ticket(sim), NULL);
    const uint32_t leader = aspen_sim_leader(sim);
    CHECK(aspen_sim_inject(sim, ASPEN_SIM_CRASH, leader, 0, 0) == ASPEN_OK);
    CHECK(put(node) == ASPEN_OK);
    CHECK(aspen_sim_leader(sim) != leader);
    CHECK(aspen_sim_inject(sim, ASPEN_SIM_PAUSE, aspen_sim_leader(sim), 0, 0) == ASPEN_OK);
    const int64_t before = aspen_sim_now(sim);
    CHECK(put(node) != ASPEN_OK);
    CHECK(aspen_sim_now(sim) - before >= 10 * kSecond);
    CHECK(aspen_sim_inject(sim, ASPEN_SIM_RESTART, leader, 0, 0) == ASPEN_OK);
    CHECK(put(node) == ASPEN_OK);
    aspen_node_free(node);
  }
  CHECK(strcmp(aspen_sim_report(sim), "") == 0);
  CHECK(runs == 3); /* the first seed twice */
  aspen_sim_free(sim);
}

static void test_a_directory_is_on_a_simulated_disk(void) {
  aspen_sim_t* sim = new_sim("1:none");
  CHECK(aspen_sim_next(sim));
  aspen_node_t* node = open_node(ASPEN_MODE_EMBEDDED, NULL, "/no/such/directory");
  CHECK(put(node) == ASPEN_OK);
  aspen_node_free(node);
  node = open_node(ASPEN_MODE_EMBEDDED, NULL, "/no/such/directory");
  aspen_op_t* op = NULL;
  aspen_kv_get(node, "k", 1, NULL, NULL, 0, &op);
  aspen_op_wait(op, -1);
  CHECK(aspen_op_entry_count(op) == 1);
  aspen_op_free(op);
  CHECK(!aspen_sim_next(sim));
  CHECK(strstr(aspen_sim_report(sim), "leaked handles: node (1)") != NULL);
  aspen_sim_free(sim);
  CHECK(put(node) == ASPEN_SHUTDOWN);
  aspen_node_free(node);
}

static void test_refusals(void) {
  static const char* const kBadSeeds[] = {"x",  "3..1", "1..", "-1",
                                          "1:", "1:2,", "1 ",  "99999999999999999999"};
  for (size_t i = 0; i < sizeof kBadSeeds / sizeof *kBadSeeds; ++i) {
    aspen_sim_t* sim = new_sim(kBadSeeds[i]);
    CHECK(!aspen_sim_next(sim));
    CHECK(strstr(aspen_sim_report(sim), "write them like") != NULL);
    aspen_sim_free(sim);
  }
  aspen_sim_t* sim = new_sim("1");
  CHECK(aspen_sim_faults(sim, "all") == ASPEN_INVALID_ARGUMENT);
  CHECK(aspen_sim_next(sim));
  CHECK(aspen_sim_faults(sim, "crash,meteor") == ASPEN_INVALID_ARGUMENT);
  CHECK(strstr(aspen_sim_message(), "meteor") != NULL);
  CHECK(aspen_sim_inject(sim, ASPEN_SIM_CRASH, 0, 0, 0) == ASPEN_INVALID_ARGUMENT);
  CHECK(aspen_sim_inject(sim, ASPEN_SIM_CRASH, 4, 0, 0) == ASPEN_INVALID_ARGUMENT);
  CHECK(aspen_sim_inject(sim, 9, 1, 0, 0) == ASPEN_INVALID_ARGUMENT);
  aspen_sim_t* second = new_sim("1");
  CHECK(!aspen_sim_next(second));
  CHECK(strstr(aspen_sim_report(second), "one at a time") != NULL);
  aspen_sim_free(second);
  aspen_sim_free(sim);
}

int main(void) {
  test_a_write_needs_a_quorum();
  test_a_directory_is_on_a_simulated_disk();
  test_refusals();
  return 0;
}
