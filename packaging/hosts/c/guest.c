/* usage: guest embedded|member|client DIR STEP...
 * Opens a node, takes the steps and prints "done". An error of aspen's is printed, and gives the status 3. */
#include <aspen.h>
#include <assert.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static aspen_node_t* node;
static void (*last_step)(void);
static int raced;

static aspen_op_t* finish(aspen_op_t* op) {
  aspen_op_wait(op, -1);
  if (aspen_op_status(op) == ASPEN_OK) return op;
  printf("%s: %s\n", aspen_error_name(aspen_op_status(op)), aspen_op_message(op));
  aspen_op_free(op);
  aspen_node_free(node);
  exit(3);
}

static void write_and_read(int count, size_t size) {
  static const char value[1 << 19] = "value";
  for (int i = 0; i < count; ++i) {
    char key[32];
    const size_t length = (size_t)snprintf(key, sizeof key, "%zu/%d", size, i);
    aspen_op_t* op;
    aspen_kv_put(node, key, length, value, size, NULL, NULL, 0, &op);
    aspen_op_free(finish(op));
    aspen_kv_get(node, key, length, NULL, NULL, 0, &op);
    aspen_entry_t entry;
    const int32_t found = aspen_op_entry(finish(op), 0, &entry);
    assert(found == ASPEN_OK && entry.value_size == size && memcmp(entry.value, value, size) == 0);
    aspen_op_free(op);
  }
}

static void use(void) {
  write_and_read(20, 100);
}

/* More than a memtable holds. */
static void fill(void) {
  write_and_read(160, 1 << 19);
}

static void sql(void) {
  const char* query = "{\"query\": \"select 6 * 7\"}";
  const aspen_plugin_call_options_t options = {.struct_size = sizeof options, .load = 1};
  aspen_op_t* op;
  aspen_plugin_call(node, "sql.query", query, strlen(query), 1, &options, NULL, 0, &op);
  aspen_op_free(finish(op));
}

static void publish(void) {
  for (int i = 0; i < 3000; ++i) {
    aspen_op_t* op;
    aspen_channel_publish(node, "last", "word", 4, NULL, NULL, 0, &op);
    aspen_op_free(finish(op));
  }
}

static void change_folder(void) {
  if (mkdir("elsewhere", 0700) != 0 || chdir("elsewhere") != 0) abort();
}

static void* write_forever(void* unused) {
  for (;;) use();
  return unused;
}

static void start_writers(void) {
  pthread_t thread;
  for (int i = 0; i < 4; ++i) pthread_create(&thread, NULL, write_forever, NULL);
}

static void* count_unguarded(void* unused) {
  ++raced;
  return unused;
}

static void race(void) {
  pthread_t thread;
  pthread_create(&thread, NULL, count_unguarded, NULL);
  usleep(100000);
  count_unguarded(NULL);
  pthread_join(thread, NULL);
}

static void close_node(void) {
  aspen_op_t* op;
  aspen_node_close(node, NULL, 0, &op);
  aspen_op_free(finish(op));
  aspen_node_free(node);
}

static void at_exit(void) {
  if (last_step != NULL) last_step();
}

/* A step whose name follows "atexit:" is taken then. */
static void take(const char* name) {
  static const struct {
    const char* name;
    void (*run)(void);
  } steps[] = {{"use", use},         {"fill", fill},           {"sql", sql},
               {"publish", publish}, {"chdir", change_folder}, {"writers", start_writers},
               {"race", race},       {"close", close_node}};
  const int later = strncmp(name, "atexit:", 7) == 0;
  for (size_t i = 0; i < sizeof steps / sizeof *steps; ++i) {
    if (strcmp(later ? name + 7 : name, steps[i].name) != 0) continue;
    if (later) last_step = steps[i].run;
    if (!later) steps[i].run();
    return;
  }
  abort();
}

void* guest(void* arguments) {
  char** words = arguments;
  aspen_node_options_t options;
  aspen_node_options_init(&options, sizeof options);
  if (strcmp(words[1], "client") == 0) {
    options.mode = ASPEN_MODE_CLIENT;
    options.ticket = getenv("ASPEN_TICKET");
  } else {
    options.dir = words[2];
    options.mode = strcmp(words[1], "member") == 0 ? ASPEN_MODE_FOUND : ASPEN_MODE_EMBEDDED;
    if (options.mode == ASPEN_MODE_FOUND) options.listen = "127.0.0.1:0";
  }
  aspen_op_t* op;
  aspen_node_open(&options, NULL, 0, &op);
  node = aspen_op_take_node(finish(op));
  aspen_op_free(op);
  for (words += 3; *words != NULL; ++words) take(*words);
  puts("done");
  return NULL;
}

int main(int count, char** words) {
  assert(count >= 3);
  atexit(at_exit);
  if (getenv("SMALL_STACK") == NULL) return guest(words) != NULL;
  pthread_attr_t small;
  pthread_attr_init(&small);
  pthread_t thread;
  return pthread_attr_setstacksize(&small, 32 << 10) || pthread_create(&thread, &small, guest, words) ||
         pthread_join(thread, NULL);
}
