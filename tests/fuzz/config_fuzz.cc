// Configuration files and the values in them. The product has no writers for most of these, so the
// seeds are examples.

#include <glog/logging.h>
#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <limits>
#include <sstream>

#include "absl/strings/str_join.h"
#include "common/config/config_file.h"
#include "common/config/saved_clusters.h"
#include "common/escape.h"
#include "common/os/mount_table.h"
#include "common/str_cat.h"
#include "common/utf8.h"
#include "common/util/address.h"
#include "common/util/failure_domain.h"
#include "common/util/units.h"
#include "tests/fuzz/fuzz_target.h"

namespace appendfs {
namespace {

const CLI::App& SeedProgram() {
  static const CLI::App* const program = [] {
    auto* app = new CLI::App("", "appendfs-test");
    app->set_config("--config", "test.conf");
    app->add_option("--data-dir");
    app->add_option("--listen");
    app->add_flag("--verbose");
    app->add_subcommand("admin")->add_option("--master");
    return app;
  }();
  return *program;
}

bool FuzzConfigFile(std::string_view bytes) {
  const ConfigFile file(SeedProgram());
  std::istringstream input{std::string(bytes)};
  try {
    const std::vector<CLI::ConfigItem> items = file.from_config(input);
    for (const CLI::ConfigItem& item : items) {
      CHECK(file.LocationOf(item.name).starts_with("test.conf:"));
      CHECK(!item.inputs.empty());
      for (const std::string& value : item.inputs)
        CHECK(!value.empty() && value.find('\n') == std::string::npos);
    }
    return !items.empty();
  } catch (const CLI::ConfigError& error) {  // any other exception is a finding
    CHECK(std::string_view(error.what()).starts_with("test.conf:")) << error.what();
    return false;
  }
}

std::vector<std::string> ConfigFileSeeds() {
  return {"# comment\ndata-dir = /a,/b\nlisten = [::]:9400 # all\nverbose\n",
          "[default]\ndata-dir = [\"/a,b\",\n  '/c' ]\n; note\n[admin]\nmaster = m1\n",
          "\xEF\xBB\xBF"
          "admin.master = \"m1\"\r\nlisten=\n"};
}

bool FuzzQuantity(std::string_view text) {
  const auto duration = ParseDuration(text);
  if (duration.ok()) {
    CHECK_GE(duration->count(), 0);
    CHECK(ParseDuration(StrCat(duration->count(), "ms")).value() == *duration);
  }
  const absl::StatusOr<uint64_t> bytes = ParseBytes(text), count = ParseCount(text);
  for (const absl::StatusOr<uint64_t>& number : {bytes, count}) {
    if (!number.ok()) continue;
    CHECK_LE(*number, uint64_t{std::numeric_limits<int64_t>::max()});
    CHECK_EQ(ParseCount(StrCat(*number)).value(), *number);
  }
  return duration.ok() || bytes.ok() || count.ok();
}

std::vector<std::string> QuantitySeeds() {
  return {"1h30m", "7 days", "1.5 GiB/s", "10k", "9223372036854775807.0", "8191.9 pib"};
}

// The console reads the Host header with this parser, too.
bool FuzzAddress(std::string_view text) {
  bool accepted = false;
  for (const AddressUse use : {AddressUse::kConnect, AddressUse::kListen}) {
    const absl::StatusOr<std::string> address = ParseAddress(text, kMasterPort, use);
    if (!address.ok()) continue;
    accepted = true;
    // Addresses are passed on, compared and parsed again in this spelling.
    CHECK_EQ(ParseAddress(*address, 1, use).value(), *address);
    const auto [host, port] = SplitAddress(*address);
    CHECK_EQ(JoinHostAndPort(host, std::stoi(port)), *address);
    if (use == AddressUse::kConnect) CHECK_EQ(ParseAddresses(*address, 1).value(), *address);
  }
  return accepted;
}

std::vector<std::string> AddressSeeds() {
  return {" Logs.Example. ", "10.0.0.7:9410", "[fe80::1%eth0]:1", "::1", "*:0"};
}

bool FuzzDomain(std::string_view text) {
  const absl::StatusOr<std::vector<std::string>> parts = ParseDomain(text);
  if (parts.ok()) CHECK(absl::StrJoin(*parts, ",") == text && parts->size() <= kDomainLevels);
  return parts.ok();
}

std::vector<std::string> DomainSeeds() { return {"rack=r1,host=h7"}; }

bool FuzzClusterFile(std::string_view bytes) {
  // The parser reads a real file.
  static const int descriptor = memfd_create("clusters.conf", MFD_CLOEXEC);
  PCHECK(ftruncate(descriptor, 0) == 0);
  PCHECK(pwrite(descriptor, bytes.data(), bytes.size(), 0) == static_cast<ssize_t>(bytes.size()));
  const absl::StatusOr<ClusterFile> file = ReadClusterFile(StrCat("/proc/self/fd/", descriptor));
  if (!file.ok()) return false;
  for (const auto& [name, cluster] : file->clusters)
    CHECK(CheckClusterName(name).ok() && ParseAddresses(cluster.master, 1).ok());
  return !file->clusters.empty();
}

std::vector<std::string> ClusterFileSeeds() {
  return {"# ours\nprod-eu = m1:9400,m2\n\nlab=::1\n"};
}

bool FuzzMountTable(std::string_view text) {
  const std::vector<MountEntry> table = ParseMountTable(text);
  // Only the top mount of each mountpoint is listed.
  for (const MountEntry& mount : table)
    CHECK_EQ(FindMount(table, mount.mountpoint).value().device, mount.device);
  return !table.empty();
}

std::vector<std::string> MountTableSeeds() {
  return {
      "25 1 8:1 / / rw shared:1 - ext4 /dev/sda1 rw\n"
      "90 25 0:53 / /mnt/my\\040logs rw,nosuid - fuse.appendfs m1:9400 rw,user_id=7\n"};
}

// Error messages quote untrusted bytes with these functions, and protobuf refuses invalid UTF-8.
bool FuzzUtf8(std::string_view text) {
  const std::string valid = ToValidUtf8(text), quoted = Quoted(text);
  v1::Error error;
  error.set_message(valid + quoted);
  CHECK(v1::Error().ParseFromString(error.SerializeAsString()));
  CHECK(ToValidUtf8(valid) == valid);
  CHECK(quoted.find_first_of("\n\r\x1b") == std::string::npos);
  const std::string escaped = EscapeControls(text);
  CHECK(std::ranges::none_of(escaped, [](unsigned char c) { return c < ' ' || c == 0x7f; }));
  CHECK(EscapeControls(escaped) == escaped);
  return valid == text;
}

std::vector<std::string> Utf8Seeds() { return {"m\u00fcnchen \u20ac \U0001F600\n"}; }

}  // namespace

FuzzTarget ConfigTarget() {
  return {"config",
          {{"config-file", ConfigFileSeeds, FuzzConfigFile},
           {"quantity", QuantitySeeds, FuzzQuantity},
           {"address", AddressSeeds, FuzzAddress},
           {"domain", DomainSeeds, FuzzDomain},
           {"cluster-file", ClusterFileSeeds, FuzzClusterFile},
           {"mount-table", MountTableSeeds, FuzzMountTable},
           {"utf8", Utf8Seeds, FuzzUtf8}}};
}

}  // namespace appendfs
