// The functions lib/group.js and lib/machine.js call: groups that replicate a state machine of the program's.
//
// A machine is an External. It keeps the jobs it was given, to answer them, until it asks for the next.
#pragma once

#include <napi.h>

void add_group_functions(Napi::Object exports);
