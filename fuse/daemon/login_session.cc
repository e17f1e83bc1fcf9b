#include "fuse/daemon/login_session.h"

#include <poll.h>
#include <unistd.h>

#include <fstream>
#include <string_view>
#include <utility>
#include <vector>

#include "common/escape.h"
#include "common/os/run_program.h"
#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

constexpr int kPollMilliseconds = 10;
constexpr int kMaxPolls = 3000;

bool CgroupContains(std::string_view text) {
  std::ifstream cgroups("/proc/self/cgroup");
  for (std::string line; std::getline(cgroups, line);)
    if (line.find(text) != std::string::npos) return true;
  return false;
}

// The name, the D-Bus signature and the value, as arguments of busctl.
using UnitProperty = std::vector<std::string>;

// busctl comes with systemd, so that the mount needs no D-Bus library for this one call.
absl::Status StartTransientUnit(const std::string& unit,
                                const std::vector<UnitProperty>& properties, StandardError errors) {
  // clang-format off
  std::vector<std::string> command = {
      "busctl", "--quiet", "call", "org.freedesktop.systemd1", "/org/freedesktop/systemd1",
      "org.freedesktop.systemd1.Manager", "StartTransientUnit", "ssa(sv)a(sa(sv))", unit, "fail",
      StrCat(properties.size())};
  // clang-format on
  for (const UnitProperty& property : properties)
    command.insert(command.end(), property.begin(), property.end());
  command.emplace_back("0");  // no auxiliary units
  return RunProgram(std::move(command), errors);
}

}  // namespace

bool IsRootInLoginSession() {
  return getuid() == 0 && access("/run/systemd/system", F_OK) == 0 &&
         CgroupContains(":/user.slice/");
}

absl::Status MoveToOwnScope(const std::string& mountpoint) {
  const std::string pid = StrCat(getpid()), scope = StrCat("appendfs-mount-", pid, ".scope");
  std::vector<UnitProperty> properties = {
      {"PIDs", "au", "1", pid},
      {"Description", "s", StrCat("AppendFS mount on ", EscapeControls(mountpoint))},
      // Without the default dependencies, a shutdown does not stop the scope. It unmounts the mount
      // after the services, and that ends the processes.
      {"DefaultDependencies", "b", "false"},
      {"CollectMode", "s", "inactive-or-failed"},
      // The keeper replaces a daemon that the OOM killer has ended. By default, systemd would stop
      // the keeper too, which unmounts.
      {"OOMPolicy", "s", "continue"}};
  // An older systemd refuses OOMPolicy on a scope. Its version does not show that, because
  // distributions have backported the property from systemd 253.
  if (!StartTransientUnit(scope, properties, StandardError::kDiscard).ok()) {
    properties.pop_back();
    APPENDFS_RETURN_IF_ERROR(StartTransientUnit(scope, properties, StandardError::kInherit));
  }
  // The call only queues a job. A child that is started before it has run would stay behind.
  for (int polls = 0; polls < kMaxPolls; ++polls) {
    if (CgroupContains(scope)) return absl::OkStatus();
    poll(nullptr, 0, kPollMilliseconds);
  }
  return MakeError(v1::TIMED_OUT, StrCat("systemd has not started ", scope));
}

absl::Status MarkAsNetworkMount(const MountOptions& options) {
  return RunProgram({"mount", "--fake", "--internal-only", "-t", "fuse.appendfs", "-o", "_netdev",
                     "--source", options.source, "--target", options.mountpoint});
}

}  // namespace appendfs::fuse
