// A WASI program that sets the times of a file to 1,000 s after the epoch.
#include <fcntl.h>
#include <sys/stat.h>

int main(int count, char** words) {
  const struct timespec times[] = {{1000, 0}, {1000, 0}};
  return count != 2 || utimensat(AT_FDCWD, words[1], times, 0) != 0;
}
