// The functions lib/base/origin.js calls. A lifetime is an External that is freed when it is collected.
#pragma once

#include <napi.h>

void add_origin_functions(Napi::Object exports);
