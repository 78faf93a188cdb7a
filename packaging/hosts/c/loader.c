/* usage: loader LIBRARY ARGUMENT...
 * Loads guest.c as a library, runs it and unloads it, three times. */
#include <dlfcn.h>
#include <stddef.h>

int main(int count, char** words) {
  if (count < 2 || dlopen("libaspen.so.0", RTLD_NOW | RTLD_NOLOAD) != NULL) return 2;
  for (int i = 0; i < 3; ++i) {
    void* library = dlopen(words[1], RTLD_NOW);
    if (library == NULL) return 1;
    void* (*guest)(void*) = (void* (*)(void*))dlsym(library, "guest");
    guest(words + 1);
    if (dlclose(library) != 0) return 1;
  }
}
