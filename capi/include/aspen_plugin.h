/* The interface between aspen and a plug-in, a shared library named aspen-NAME.so. Write plug-ins with
 * aspen/plugin.hpp, which implements this; docs/guides/plugins.md is the guide. aspen.h has the functions
 * that load and call them.
 *
 * Structs that aspen passes in only grow at the end. No exception may leave a plug-in's function.
 */
#ifndef ASPEN_PLUGIN_H
#define ASPEN_PLUGIN_H

#include "aspen.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Of the structs below. aspen refuses a plug-in that was built for another. */
enum { ASPEN_PLUGIN_INTERFACE_VERSION = 1 };

enum {
  ASPEN_PLUGIN_METHOD = 1,  /* replies at most once */
  ASPEN_PLUGIN_STREAM = 2,  /* a method that replies in parts */
  ASPEN_PLUGIN_METRIC = 3,  /* a gauge, or a counter if its name ends in _total */
  ASPEN_PLUGIN_SETTING = 4, /* a text that is given when the plug-in is loaded */
  ASPEN_PLUGIN_COMMAND = 5  /* a command of `aspen` */
};

/* Something that a plug-in provides. */
typedef struct aspen_plugin_item {
  int32_t kind;
  const char* name;
  const char* summary;
  const char* value; /* of a setting: its default */
} aspen_plugin_item_t;

/* One run of start, a method or stop, on a thread that may block. It is valid until that function returns,
 * and its functions may be called from any thread. */
typedef struct aspen_plugin_request aspen_plugin_request_t;
struct aspen_plugin_request {
  /* These four are valid from start until stop returns. */
  aspen_node_t* node;          /* borrowed: neither close nor free it */
  void* state;                 /* start sets it, and the other functions get it */
  const char* const* settings; /* by the index of the item */
  uint64_t* metrics;           /* by the index of the item; change them atomically */

  size_t item; /* the method's index */
  const void* data;
  size_t size;
  uint8_t json;
  int64_t timeout_ns; /* time left at the beginning; 0: no deadline */

  /* Sends the reply or a part, and waits while the caller is behind. After any status but ASPEN_OK, the call
   * has failed and the method should return. */
  int32_t (*send)(aspen_plugin_request_t* request, const void* data, size_t size, uint8_t json);
  /* Sets the error that the run ends with. `detail` is the application status of a REMOTE_ERROR, or the
   * oldest revision of COMPACTED. */
  void (*fail)(aspen_plugin_request_t* request, int32_t code, int32_t applied, uint64_t detail,
               const char* message);
  /* Has `cancelled` called once when the caller gives up, its deadline passes or the plug-in is to stop; at
   * once if that has happened. Call it with NULL before `context` ends: that waits for a running callback. */
  void (*on_cancel)(aspen_plugin_request_t* request, void (*cancelled)(void* context), void* context);

  /* The caller's working directory at the load or the call. Its relative paths begin here. */
  const char* directory;
};

/* One run of a plug-in's command, on the main thread of `aspen`. The connection options are taken out. */
typedef struct aspen_plugin_command aspen_plugin_command_t;
struct aspen_plugin_command {
  size_t item; /* the command's index */
  int argc;
  const char* const* argv;        /* argv[0] is the command's name */
  const aspen_header_t* settings; /* of --setting */
  size_t settings_count;
  int64_t timeout_ns; /* of --timeout; 0: not given */

  /* A client for the connection options, the same each time, which `aspen` closes after the command. NULL if
   * it cannot connect; `aspen` then reports why. `aspen` ends the command when the client loses its access.
   * Only `deploy launch` goes on, and may get a new client, which replaces the earlier one. */
  aspen_node_t* (*connect)(aspen_plugin_command_t* command);
  /* Has `aspen` print this error in its usual form, and exit with the usual status. ASPEN_OK as the code
   * means that the command line is wrong. */
  void (*fail)(aspen_plugin_command_t* command, int32_t code, int32_t applied, const char* message);
};

/* It and its texts stay valid until the process ends. A function may be NULL if no item needs it. */
typedef struct aspen_plugin_manifest {
  uint32_t interface_version; /* ASPEN_PLUGIN_INTERFACE_VERSION; first in every version */
  uint32_t abi_version;       /* ASPEN_ABI_VERSION */
  const char* name;
  const char* version;
  const char* summary;
  const aspen_plugin_item_t* items; /* at most ASPEN_LIMIT_PLUGIN_ITEMS */
  size_t items_count;
  void (*start)(aspen_plugin_request_t* request);
  void (*call)(aspen_plugin_request_t* request); /* concurrently, between start and stop */
  void (*stop)(aspen_plugin_request_t* request); /* unless start failed; the node still works */
  int (*run)(aspen_plugin_command_t* command);   /* returns the exit status; needs no start */
} aspen_plugin_manifest_t;

/* The one function that a plug-in exports. It may be called more than once, from any thread. */
ASPEN_API const aspen_plugin_manifest_t* aspen_plugin_entry(void);

/* These two need no node, and their operation is complete when they return. */

/* aspen_op_text has the names of the files aspen-NAME.so on the search path, sorted, one a line. */
ASPEN_API int32_t aspen_plugin_search(aspen_op_t** op);
/* Finds and checks a plug-in as aspen_plugin_load does, without starting it. aspen_op_text is its path. */
ASPEN_API int32_t aspen_plugin_inspect(const char* name, const aspen_plugin_manifest_t** manifest,
                                       aspen_op_t** op);

#ifdef __cplusplus
}
#endif

#endif /* ASPEN_PLUGIN_H */
