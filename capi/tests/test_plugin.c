/* The plug-ins of the tests, on aspen_plugin.h alone. NAME is `probe`, or that of a faulty one, for which the
 * build also defines FAULT_<name>. */
#define _POSIX_C_SOURCE 200809L
#include <aspen_plugin.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#ifndef NAME
#define NAME "probe"
#endif

enum { kEcho, kFail, kBlock, kCount, kSent, kFailIn, kCommand };

static const aspen_plugin_item_t items[] = {
    {ASPEN_PLUGIN_METHOD, "echo", "reply with the request", NULL},
    {ASPEN_PLUGIN_METHOD, "fail", "fail with NOT_FOUND", NULL},
    {ASPEN_PLUGIN_METHOD, "block", "wait until the call is cancelled; with one raw byte, for ever", NULL},
    {ASPEN_PLUGIN_STREAM, "count", "send 0, 1, 2 and so on; with a request, fail after 2", NULL},
    {ASPEN_PLUGIN_METRIC, "sent_total", "parts sent", NULL},
    {ASPEN_PLUGIN_SETTING, "fail_in", "start or stop", ""},
    {ASPEN_PLUGIN_COMMAND, "probe_args", "print the arguments, and exit with their number", NULL},
};

static void wake(void* semaphore) {
  sem_post(semaphore);
}

static void call(aspen_plugin_request_t* request) {
  sem_t cancelled;
  char text[16];
  if (request->item == kEcho) {
    request->send(request, request->data, request->size, request->json);
    return;
  }
  if (request->item == kBlock) {
    sem_init(&cancelled, 0, 0);
    if (request->size != 1 || request->json) request->on_cancel(request, wake, &cancelled);
    sem_wait(&cancelled);
    request->on_cancel(request, NULL, NULL);
  }
  for (unsigned i = 0; request->item == kCount && (request->size == 0 || i < 3); ++i) {
    if (request->send(request, text, (size_t)snprintf(text, sizeof text, "%u", i), 1) != ASPEN_OK) return;
    __atomic_add_fetch(&request->metrics[kSent], 1, __ATOMIC_RELAXED);
  }
  request->fail(request, ASPEN_NOT_FOUND, ASPEN_APPLIED_NO, 0, "nothing is left");
}

/* Records the phase in the key `probe`, which shows that the node works. */
static void enter(aspen_plugin_request_t* request, const char* phase) {
  aspen_op_t* op = NULL;
  aspen_kv_put(request->node, "probe", 5, phase, strlen(phase), NULL, NULL, 0, &op);
  aspen_op_wait(op, -1);
  aspen_op_free(op);
  if (strcmp(request->settings[kFailIn], phase) == 0)
    request->fail(request, ASPEN_REMOTE_ERROR, ASPEN_APPLIED_MAYBE, 0, "as asked");
}

static void start(aspen_plugin_request_t* request) {
  enter(request, "start");
}

static void stop(aspen_plugin_request_t* request) {
  enter(request, "stop");
}

static int run(aspen_plugin_command_t* command) {
  if (command->argc == 2 && strcmp(command->argv[1], "--idle") == 0 && command->connect(command) != NULL) {
    for (;;) pause();
  }
  for (int i = 0; i < command->argc; ++i) dprintf(fileno(stdout), "%s\n", command->argv[i]);
  return command->argc - 1;
}

#ifdef FAULT_entryless
#define aspen_plugin_entry another_function
#endif

const aspen_plugin_manifest_t* aspen_plugin_entry(void) {
  static const aspen_plugin_manifest_t manifest = {
#ifdef FAULT_future
      .interface_version = ASPEN_PLUGIN_INTERFACE_VERSION + 1,
#else
      .interface_version = ASPEN_PLUGIN_INTERFACE_VERSION,
#endif
#ifdef FAULT_newer
      .abi_version = ASPEN_ABI_VERSION + 1,
#else
      .abi_version = ASPEN_ABI_VERSION,
#endif
      .name = NAME,
      .version = "1.2.3",
      .summary = "probe the plug-in interface",
      .items = items,
      .items_count = sizeof items / sizeof *items,
      .start = start,
      .call = call,
      .stop = stop,
      .run = run};
  return &manifest;
}
