// A service is started in a process that gets no more threads.
// 0.3: system_error
// 0.4: OVERLOADED
#include <pthread.h>

#include <aspen.hpp>
#include <iostream>

namespace {

void set_default_stack(size_t bytes) {
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, bytes);
  pthread_setattr_default_np(&attributes);
}

}  // namespace

int main() {
  aspen::Node node = aspen::open("data").get();
  set_default_stack(size_t{1} << 60);
  try {
    const aspen::Server server = node.serve("s", {{"echo", [](const std::string& text) { return text; }}});
  } catch (const std::system_error&) {
    std::cout << "system_error\n";
  } catch (const aspen::Error& error) {
    std::cout << error.name() << '\n';
  }
  set_default_stack(size_t{8} << 20);
}
