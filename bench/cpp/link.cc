// A network link with delay, loss and a bottleneck, for kernels without netem. bench/measuring/link.py runs
// it.
//
//   bench_link forward --round-trip-ms 30 --loss 0.01 --mbit 200 --queue-bytes 750000 --seed 1
//                      [--reordered 0.05] [--ethernet 1] [--first-round-trip-ms 1]
//
// It makes the tun device `far` in the caller's network namespace and `near` in a new one, prints a line, and
// forwards IPv4 packets between them until it is killed. In each direction a packet waits in a drop-tail
// queue, is sent at the link's rate, and is then lost or delayed. The devices have no offloads, so the kernel
// hands over TCP and UDP alike in packets of at most 1,500 bytes. --first-round-trip-ms holds until SIGUSR1.
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <deque>
#include <random>
#include <system_error>
#include <thread>

#include "bench/cpp/load.h"

namespace aspen::bench {
namespace {

using Clock = std::chrono::steady_clock;
using std::chrono::nanoseconds;

constexpr size_t kEthernetHeaderBytes = 14;
constexpr size_t kPacketBytesMax = 1500 + kEthernetHeaderBytes;
constexpr size_t kOvertakers = 3;  // of a reordered packet
// A busy link is served in batches, because a wake-up costs more than a packet.
constexpr nanoseconds kBatchTime = std::chrono::microseconds(150);
constexpr nanoseconds kWaitMax = std::chrono::milliseconds(500);

volatile std::sig_atomic_t has_grown = 0;

nanoseconds one_way(double round_trip_ms) {
  return nanoseconds(static_cast<int64_t>(round_trip_ms * 1e6 / 2));
}

void require_call(bool succeeded, const std::string& what) {
  if (!succeeded) require(false, what + ": " + std::generic_category().message(errno));
}

bool is_ethernet(const LoadOptions& options) {
  return options.has("--ethernet") && options.count("--ethernet") != 0;
}

int open_tun(std::string_view name, bool ethernet) {
  const int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC);
  require_call(device >= 0, "the link needs to read and write /dev/net/tun (usually mode 0666); run as root");
  ifreq request{};
  request.ifr_flags = (ethernet ? IFF_TAP : IFF_TUN) | IFF_NO_PI;
  std::ranges::copy(name, request.ifr_name);
  require_call(ioctl(device, TUNSETIFF, &request) == 0, "cannot make a tun device");
  return device;
}

// Holds at most the queue's bytes, plus those that the link sends during its delay.
class Direction {
 public:
  Direction(int from, int to, const LoadOptions& options, uint64_t seed)
      : from_(from),
        to_(to),
        ns_per_byte_(8e3 / options.number("--mbit")),
        delay_(one_way(options.number("--round-trip-ms"))),
        first_delay_(options.has("--first-round-trip-ms") ? one_way(options.number("--first-round-trip-ms"))
                                                          : delay_),
        queue_time_(time_to_send(options.count("--queue-bytes"))),
        lost_(options.number("--loss")),
        reordered_(options.has("--reordered") ? options.number("--reordered") : 0),
        ethernet_(is_ethernet(options)),
        random_(seed) {}

  // Returns whether a packet came or went.
  bool forward() {
    bool busy = false;
    for (; receive(); busy = true) continue;
    for (; !packets_.empty() && packets_.front().due <= Clock::now(); packets_.pop_front()) {
      // A device that is not up yet loses the packet.
      [[maybe_unused]] const ssize_t written =
          write(to_, packets_.front().data.data(), packets_.front().size);
      busy = true;
    }
    return busy;
  }

  nanoseconds time_until_due() const {
    if (packets_.empty()) return kWaitMax;
    return std::clamp<nanoseconds>(packets_.front().due - Clock::now(), nanoseconds(0), kWaitMax);
  }

 private:
  struct Packet {
    Clock::time_point due;
    size_t size = 0;
    std::array<uint8_t, kPacketBytesMax + 1> data;
  };

  nanoseconds time_to_send(size_t bytes) const {
    return nanoseconds(static_cast<int64_t>(static_cast<double>(bytes) * ns_per_byte_));
  }

  bool receive() {
    Packet packet;
    const ssize_t size = read(from_, packet.data.data(), packet.data.size());
    if (size < 0 && errno == EAGAIN) return false;
    require_call(size > 0, "cannot read a tun device");
    packet.size = static_cast<size_t>(size);
    require(packet.size <= kPacketBytesMax, "a packet has over 1,500 bytes; lower the device's MTU");
    const Clock::time_point now = Clock::now();
    const Clock::time_point sent = std::max(idle_from_, now) + time_to_send(packet.size);
    if ((!ethernet_ && packet.data[0] >> 4 != 4) || sent - now > queue_time_) return true;
    idle_from_ = sent;
    packet.due = sent + (has_grown != 0 ? delay_ : first_delay_);
    if (!lost_(random_)) packets_.push_back(packet);
    if (packets_.size() > kOvertakers && reordered_(random_))
      std::rotate(packets_.end() - kOvertakers - 1, packets_.end() - kOvertakers, packets_.end());
    return true;
  }

  const int from_;
  const int to_;
  const double ns_per_byte_;
  const nanoseconds delay_;
  const nanoseconds first_delay_;
  const nanoseconds queue_time_;
  std::bernoulli_distribution lost_;
  std::bernoulli_distribution reordered_;
  const bool ethernet_;
  std::mt19937_64 random_;
  Clock::time_point idle_from_;
  std::deque<Packet> packets_;
};

[[noreturn]] void run_link(const LoadOptions& options) {
  const int here = open_tun("far", is_ethernet(options));
  require_call(unshare(CLONE_NEWNET) == 0, "cannot make a network namespace");
  const int there = open_tun("near", is_ethernet(options));
  setpriority(PRIO_PROCESS, 0, -15);  // if allowed: waiting for a core would add to the delay
  std::signal(SIGUSR1, [](int /*signal*/) { has_grown = 1; });
  const uint64_t seed = options.count("--seed");
  Direction out(here, there, options, 2 * seed);
  Direction back(there, here, options, 2 * seed + 1);
  std::puts(R"({"ready": true})");
  std::fflush(stdout);
  for (std::array<pollfd, 2> devices{{{here, POLLIN, 0}, {there, POLLIN, 0}}};;) {
    const bool busy = out.forward();
    if (back.forward() || busy) {
      std::this_thread::sleep_for(kBatchTime);
    } else {
      const timespec wait{0, std::min(out.time_until_due(), back.time_until_due()).count()};
      ppoll(devices.data(), devices.size(), &wait, nullptr);
    }
  }
}

}  // namespace
}  // namespace aspen::bench

int main(int argc, char** argv) {
  aspen::bench::run_link(aspen::bench::LoadOptions(argc, argv));
}
