// Runs many coroutines of aspen.hpp in a program's own event loop, and prints how many have ended.
//
// usage: loops epoll|libuv|asio
#include <sys/epoll.h>
#include <uv.h>

#include <asio/io_context.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <aspen.hpp>
#include <iostream>

namespace {

constexpr int kTasks = 500;
int ended = 0;

aspen::Task<> write_and_read(aspen::Node node, std::string key) {
  auto put = node.kv_put(key, "value");
  co_await put;
  auto get = node.kv_get(key);
  co_await get;
  ++ended;
}

void run_epoll(aspen::Loop& loop) {
  const int epoll = epoll_create1(0);
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {}};
  epoll_ctl(epoll, EPOLL_CTL_ADD, loop.fd(), &event);
  while (ended < kTasks) {
    if (epoll_wait(epoll, &event, 1, -1) == 1) loop.poll();
  }
}

void run_libuv(aspen::Loop& loop) {
  uv_poll_t readable;
  uv_poll_init(uv_default_loop(), &readable, loop.fd());
  uv_poll_start(&readable, UV_READABLE, [](uv_poll_t* self, int /*status*/, int /*events*/) {
    aspen::Loop::current().poll();
    if (ended == kTasks) uv_close(reinterpret_cast<uv_handle_t*>(self), nullptr);
  });
  uv_run(uv_default_loop(), UV_RUN_DEFAULT);
}

void run_asio(aspen::Loop& loop) {
  asio::io_context context;
  asio::posix::stream_descriptor readable(context, loop.fd());
  std::function<void(asio::error_code)> resume = [&](asio::error_code /*error*/) {
    loop.poll();
    if (ended < kTasks) readable.async_wait(asio::posix::descriptor_base::wait_read, resume);
  };
  resume({});
  context.run();
  readable.release();  // the descriptor belongs to aspen
}

}  // namespace

int main(int argc, char** argv) {
  const std::string kind = argc > 1 ? argv[1] : "epoll";
  const aspen::Node node = aspen::connect().get();
  std::vector<aspen::Task<>> tasks;
  tasks.reserve(kTasks);
  for (int i = 0; i < kTasks; ++i) tasks.push_back(write_and_read(node, "loops/" + std::to_string(i)));
  node.kv_put("loops/last", "").get();  // so that many completions wait at the first poll
  (kind == "epoll" ? run_epoll : kind == "libuv" ? run_libuv : run_asio)(aspen::Loop::current());
  std::cout << ended << '\n';
}
