// What lib/messaging/channel.js calls instead of the generated functions, for the two that run once per
// message.
#pragma once

#include <napi.h>

void add_channel_functions(Napi::Object exports);
