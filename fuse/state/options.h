#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/config/saved_clusters.h"
#include "common/status.h"

namespace appendfs::fuse {

// When write(2) returns: once the record is queued (kBuffered), or once it is durable on two
// servers (kCommit). kSpool is like kBuffered, but fsync(2) and close(2) wait only for the local
// spool.
enum class Ack { kBuffered, kCommit, kSpool };

// The configuration of one mount. Filled by ParseSource and ApplyOption(s) in any order; later
// options override earlier ones. ApplyDefaultOptions then enables the features that are on by
// default.
struct MountOptions {
  std::string source;  // the mount source as the user gave it; shown by mount(8) and df(1)
  std::string master;  // the masters' host:port addresses, separated by commas
  std::string subdirectory = "/";  // the directory that becomes the mount's root
  std::string mountpoint;

  Ack ack = Ack::kBuffered;
  std::chrono::milliseconds timeout{30000};         // the timeout of every request
  bool has_own_timeout = false;                     // `timeout` was given
  std::chrono::milliseconds connect_timeout{5000};  // the timeout of the first connection
  // How long the kernel may cache entries and attributes. If unset, it caches them under leases
  // (fuse/files/kernel_leases.h), caches entries of directories for one second, and caches nothing
  // else.
  std::optional<double> entry_timeout_seconds, attr_timeout_seconds;
  std::optional<uint64_t> queue_bytes, readahead_bytes, cache_bytes;
  std::string spool;          // spool directory; empty disables the spool
  int spool_descriptor = -1;  // of that directory, once the daemon has opened it
  std::optional<uint64_t> spool_size;
  bool offline = false;  // mount, and open files for appending, while the cluster is unreachable
  bool lines = false;    // a record ends at a newline; see LineBuffer
  bool keep_removed = false;  // as in ClientOptions
  bool local_lock = false;    // locks exclude only the programs of this mount
  bool logger = false;        // stands for other options; see ApplyDefaultOptions
  std::string cluster_uuid;   // the UUID of the required cluster; empty accepts any cluster
  std::string identity;       // the identity file, or "none"; see ClientOptions::identity
  std::string metrics;        // host:port of the metrics server; empty disables it
  // Whether other users may access the mount; default true for root.
  std::optional<bool> allow_other;
  bool read_only = false;
  bool inotify = false;          // emit inotify events for the changes of other hosts
  bool keeper = true;            // a keeper process restarts the daemon
  bool requires_keeper = false;  // the option was given, so the mount fails if there can be none
  std::vector<std::string> kernel_options;  // for mount(2), such as "nosuid" or "context=LABEL"

  bool remount = false;  // change the flags of an existing mount
  bool sloppy = false;   // ignore unknown mount options

  bool foreground = false;
  bool debug = false;  // trace every request; implies foreground

  // Everything that ApplyOption was called with, as "name" or "name=value", for a keeper's daemons.
  std::vector<std::string> applied;
  std::vector<std::string> ineffective;  // accepted, because mount tables and fstab may have them
};

// Parses "host:port[/sub/dir]", "host" (port 9400) or "host1:9400,host2:9400/dir". The name of a
// saved cluster can replace the hosts, and takes precedence over a host of the same name.
absl::Status ParseSource(std::string_view source, MountOptions& options,
                         const SavedClusters& saved = SavedClusters::OfThisUser());

// ApplyOption applies one option ("ack", "commit"), and ApplyOptions a list in the syntax of `-o`
// ("ro,ack=commit,timeout=10s"). An unknown name or a missing or invalid value gives INVALID, with
// a message that lists what is allowed. Options meant for mount(8) and systemd ("_netdev",
// "nofail", "x-systemd..."), and those that the kernel shows for every FUSE mount ("user_id=0"),
// are ignored.
absl::Status ApplyOption(std::string_view name, std::optional<std::string_view> value,
                         MountOptions& options);
absl::Status ApplyOptions(std::string_view list, MountOptions& options);
// Returns INVALID if the options are inconsistent with each other. Call it after all options have
// been applied.
absl::Status CheckConsistency(const MountOptions& options);

}  // namespace appendfs::fuse
