/* Subscribes to a pattern, publishes three readings and prints them.
 *
 * usage: example_channel [DATA_DIRECTORY] */
#include <inttypes.h>

#include "example.h"

int main(int argc, char** argv) {
  aspen_node_t* node = open_node(argc, argv);
  aspen_op_t* op = NULL;

  aspen_channel_subscribe(node, "sensors/*/temp", NULL, NULL, 0, &op);
  aspen_subscription_t* subscription = aspen_op_take_subscription(wait_for(op));
  aspen_op_free(op);

  aspen_channel_publish(node, "sensors/7/temp", "21.5", 4, NULL, NULL, 0, &op);
  aspen_op_free(wait_for(op));
  const aspen_bytes_t readings[] = {{"18.0", 4}, {"18.2", 4}};
  aspen_channel_publish_many(node, "sensors/8/temp", readings, 2, NULL, NULL, 0, &op);
  aspen_op_free(wait_for(op));

  for (size_t received = 0, count = 0; received < 3; received += count) {
    aspen_subscription_next(subscription, NULL, NULL, 0, &op);
    const aspen_channel_message_t* const* messages = aspen_op_channel_message_list(wait_for(op), &count);
    for (size_t i = 0; i < count; ++i) {
      printf("%" PRIu64 " %s %s\n", messages[i]->sequence, messages[i]->channel,
             (const char*)messages[i]->data);
    }
    aspen_op_free(op);
  }

  aspen_subscription_free(subscription);
  aspen_node_free(node);
  return 0;
}
