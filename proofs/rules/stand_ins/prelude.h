// Included first. The standard library's templates then have their bodies in the IR, not in libstdc++.so.
#pragma once

#include <version>

#undef _GLIBCXX_EXTERN_TEMPLATE
#define _GLIBCXX_EXTERN_TEMPLATE 0
