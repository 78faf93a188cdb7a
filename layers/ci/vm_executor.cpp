// Runs a script in a QEMU microVM. The guest's root is what a shell step would see, shared by VirtioFS. Its
// output returns by a virtio port, and its exit status by a file. QEMU and virtiofsd run in the sandbox.
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <atomic>
#include <filesystem>

#include "layers/ci/executor.hpp"

namespace ci {
namespace {

// In the order of their dependencies. One that has no file is built in.
constexpr std::array kGuestModules{"drivers/virtio/virtio_ring", "drivers/virtio/virtio",
                                   "drivers/virtio/virtio_mmio", "fs/fuse/fuse",
                                   "fs/fuse/virtiofs",           "drivers/char/virtio_console"};

// The step has a PID namespace, so that its leftover processes end with it and close the pipe.
constexpr const char* kGuestInit = R"sh(#!/busybox sh
set -e
for module in /module-*; do [ ! -e "$module" ] || /busybox insmod "$module"; done
/busybox mkdir -p /root /dev
/busybox mount -t virtiofs root /root
/busybox mount -t devtmpfs dev /dev
/busybox mount --bind /dev /root/dev
/busybox mkdir /dev/shm
/busybox ln -s /proc/self/fd /dev/fd
for n in 0:in 1:out 2:err; do /busybox ln -s "/proc/self/fd/${n%:*}" "/dev/std${n#*:}"; done
/busybox mount -t sysfs sys /root/sys
/busybox ip link set lo up
until port=$(echo /dev/vport*) && [ -e "$port" ]; do /busybox sleep 0.1; done
: >/root/ci/started
set +e
{ /busybox unshare -pf /busybox sh /step </dev/null 2>&1; echo $? >/status; } | /busybox cat >"$port"
/busybox cp /status /root/ci/status
/busybox sync
/busybox reboot -f
)sh";

// The first process of the step's namespace. The script cannot be that, because it would ignore most signals.
constexpr const char* kGuestStep = R"sh(
{ until [ -e /ci/stop ]; do /bin/sleep 1; done; kill -s TERM -- -1; } 2>/dev/null &
cd /work && /bin/sh -ec -- "$1" "$0"
status=$?
while [ -e /ci/stop ] && kill -s 0 -- -1 2>/dev/null; do /bin/sleep 0.2; done
exit $status)sh";

// QEMU gives up the capabilities that virtiofsd needs within the sandbox's user namespace.
constexpr const char* kVmLaunch = R"sh(
"$1" --socket-path=/vm/fs -o source=/guest,sandbox=chroot,log_level=warn --rlimit-nofile=0 >>/vm/console 2>&1 &
until [ -S /vm/fs ]; do kill -0 $! 2>/dev/null; sleep 0.02; done
shift
exec setpriv --bounding-set=-all --inh-caps=-all --ambient-caps=-all "$@")sh";

// The version of the newest kernel below `root`, or an empty text.
string kernel_version(const string& root) {
  string newest;
  std::error_code ignored;
  for (const auto& entry : std::filesystem::directory_iterator(root + "/lib/modules", ignored)) {
    const string version = entry.path().filename();
    if (access((root + "/boot/vmlinuz-" + version).c_str(), R_OK) == 0 &&
        strverscmp(version.c_str(), newest.c_str()) > 0)
      newest = version;
  }
  return newest;
}

string shell_word(const string& text) {
  string word = "'";
  for (const char c : text) word += c == '\'' ? "'\\''" : string(1, c);
  return word + "'";
}

// Appends an executable file in cpio's "newc" format.
void add_to_archive(string& archive, const string& name, const string& content) {
  std::array<char, 111> head{};
  std::snprintf(head.data(), head.size(), "070701%08x%08x%08x%08x%08x%08x%08x%08x%08x%08x%08x%08x%08x", 0U,
                0100755U, 0U, 0U, 1U, 0U, static_cast<unsigned>(content.size()), 0U, 0U, 0U, 0U,
                static_cast<unsigned>(name.size() + 1), 0U);
  for (const string& part : {head.data() + name + '\0', content}) {
    archive += part;
    archive.resize((archive.size() + 3) / 4 * 4);
  }
}

string initramfs(const Execution& execution, Headers env, const string& version) {
  string archive, step = "/busybox mount -t proc proc /root/proc && exec /busybox env -i";
  for (const auto& [name, value] : execution.env) env[name] = value;
  for (const auto& [name, value] : env) step += " " + shell_word(name + "=" + value);
  step += " /busybox chroot /root /bin/sh -c " + shell_word(kGuestStep) + " " +
          shell_word(execution.step.name) + " " + shell_word(execution.step.run);
  add_to_archive(archive, "init", kGuestInit);
  add_to_archive(archive, "step", step);
  add_to_archive(archive, "busybox", layers::read_file(sandbox_program("busybox"), 64 << 20));
  for (size_t i = 0; i < kGuestModules.size(); ++i) {
    for (const char* ending : {".ko", ".ko.xz"}) {
      const string path =
          execution.host.kernel + "/lib/modules/" + version + "/kernel/" + kGuestModules[i] + ending;
      if (access(path.c_str(), R_OK) == 0)
        add_to_archive(archive, "module-" + std::to_string(i) + ending, layers::read_file(path, 64 << 20));
    }
  }
  add_to_archive(archive, "TRAILER!!!", "");
  return archive;
}

// An emulated guest on a busy host can hang while it measures its clock, so it is told the rate.
string clock_arguments() {
#if defined(__x86_64__)
  const Clock::time_point began = Clock::now();
  const uint64_t cycles = __builtin_ia32_rdtsc();
  std::this_thread::sleep_for(50ms);
  const uint64_t khz =
      (__builtin_ia32_rdtsc() - cycles) * 1000 / static_cast<uint64_t>((Clock::now() - began) / 1us);
  return " tsc=reliable no_timer_check tsc_early_khz=" + std::to_string(khz);
#else
  return "";
#endif
}

Strings qemu_command(const Host& host, bool kvm) {
  const string memory = std::to_string(host.vm_memory_bytes >> 20U) + "M";
  Strings words{"qemu-system-x86_64", "-M",        "microvm,memory-backend=ram", "-m", memory, "-nodefaults",
                "-no-user-config",    "-no-reboot"};
  const auto add = [&](const string& option, const string& value) {
    words.insert(words.end(), {option, value});
  };
  if (kvm) add("-accel", "kvm");
  add("-accel", "tcg,tb-size=128");  // also if KVM turns out to be unusable
  add("-cpu", kvm ? "max" : "qemu64");
  add("-object", "memory-backend-memfd,id=ram,share=on,size=" + memory);
  add("-display", "none");
  add("-nic", "none");
  add("-sandbox", "on,spawn=deny");
  add("-global", "virtio-mmio.force-legacy=false");
  add("-kernel", "/kernel");
  add("-initrd", "/initramfs");
  add("-append", "console=ttyS0 quiet reboot=t panic=-1" + clock_arguments());
  add("-chardev", "file,id=console,path=/vm/console,append=on");
  add("-serial", "chardev:console");
  add("-chardev", "socket,id=fs,path=/vm/fs");
  add("-device", "vhost-user-fs-device,chardev=fs,tag=root");
  add("-chardev", "file,id=log,path=/dev/stdout,append=on");
  add("-device", "virtio-serial-device");
  add("-device", "virtserialport,chardev=log");
  return words;
}

}  // namespace

string lacking_for_vm(const Host& host) {
#if !defined(__x86_64__)
  return "it needs an x86-64 host";
#endif
  if (sandbox_program("qemu-system-x86_64").empty()) return "install the package qemu-system-x86";
  if (sandbox_program("virtiofsd").empty()) return "install the package qemu-system-common, or virtiofsd";
  const string busybox = sandbox_program("busybox");
  if (busybox.empty() || layers::read_file(busybox, 64 << 20).substr(0, 4096).find("/ld-") != string::npos)
    return "install the package busybox-static";
  if (kernel_version(host.kernel).empty())
    return "install the package linux-image-cloud-amd64, or unpack its kernel and give --kernel DIR";
  return "";
}

void run_vm(const Execution& execution) {
  const Host& host = execution.host;
  const Folder& folder = execution.folder;
  const string version = kernel_version(host.kernel);
  static std::atomic<bool> kvm_failed = false;  // nested KVM can accept a guest and never run it
  const bool kvm = !host.emulate && !kvm_failed && layers::Fd(open("/dev/kvm", O_RDWR | O_CLOEXEC));
  for (const char* name : {"/vm", "/ci"}) std::filesystem::create_directory(folder.path() + name);

  Sandbox box = execution.sandbox();
  box.mount_view(folder, "/guest");
  box.mount_readable(host.readable, "/guest");
  box.mount_readable({{"/kernel", host.kernel + "/boot/vmlinuz-" + version}});
  Strings& options = box.options;
  options.insert(options.end(), {"--uid", "0", "--gid", "0", "--tmpfs", "/var/run", "--bind",
                                 folder.path() + "/vm", "/vm", "--bind", folder.path() + "/ci", "/guest/ci"});
  for (const char* name : {"/guest/dev", "/guest/proc", "/guest/sys"})
    options.insert(options.end(), {"--dir", name});
  for (const char* name : {"CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "SETGID", "SETUID", "MKNOD",
                           "SETFCAP", "SYS_CHROOT", "SETPCAP"})
    options.insert(options.end(), {"--cap-add", string("CAP_") + name});
  if (kvm) options.insert(options.end(), {"--dev-bind", "/dev/kvm", "/dev/kvm"});
  box.files["/initramfs"] = initramfs(execution, box.env, version);
  box.command = {"/bin/sh", "-ec", kVmLaunch, "vm", sandbox_program("virtiofsd")};
  for (const string& word : qemu_command(host, kvm)) box.command.push_back(word);

  execution.log.note("booting Linux " + version + (kvm ? " with KVM" : " under emulation"));
  bool started = false;
  std::optional<Clock::time_point> kill_at;
  box.keep_going = [&, deadline = Clock::now() + host.boot_timeout] {
    started = started || folder.open("ci/started");
    if (!execution.stop.stop_requested()) return started || Clock::now() < deadline;
    // SIGTERM would end QEMU at once, so the guest sends it to the step.
    if (!kill_at) kill_at = Clock::now() + layers::ProcessTree::kSandboxGrace;
    mkdir((folder.path() + "/ci/stop").c_str(), 0755);
    return started && Clock::now() < *kill_at;
  };
  const std::optional<int> ended = box.run({});
  if (execution.stop.stop_requested()) require_success(std::nullopt);
  const string status = folder.read("ci/status", 8);
  if (ended == 0 && status.size() > 1 && status.find_first_not_of("0123456789") == status.size() - 1)
    return require_success(std::stoi(status));
  execution.log.note("the guest's console:\n" + folder.read("vm/console", 64 << 10));
  started = started || folder.open("ci/started");
  if (kvm && !started) kvm_failed = true;
  throw Error(started ? Code::kRemoteError : Code::kUnsupported,
              ended ? "the guest ended without a result; its console is in the log"
                    : "the guest did not start within --boot-timeout; its console is in the log");
}

}  // namespace ci
