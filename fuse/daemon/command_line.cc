#include "fuse/daemon/command_line.h"

#include <algorithm>
#include <utility>

namespace appendfs::fuse {

void AddOptions(Program& program, CommandLine& line) {
  CLI::App& app = program.app();
  app.add_option("source", line.source,
                 "host:port[/sub/directory], or a saved cluster's name for host:port")
      ->required();
  app.add_option("mountpoint", line.mountpoint, "An existing directory")->required();
  app.add_option("-o", line.lists, "Mount options, separated by commas")->allow_extra_args(false);
  app.add_flag("-F,--foreground", line.foreground, "Stay in the foreground");
  app.add_flag("-d,--debug", line.debug, "Trace every request; implies -F");
  app.add_flag("-f,--fake", line.fake, "Check everything but do not mount");
  app.add_flag("-v,--verbose", line.verbose, "Print what was mounted");
  app.add_flag("-s,--sloppy", line.sloppy, "Ignore unknown mount options");
  app.add_option("-N,--namespace", line.mount_namespace,
                 "Mount in the mount namespace of this file, as /proc/PID/ns/mnt");
  app.add_flag("-n", line.ignored, "Ignored: mount(8) passes it");
  app.add_option("-t", line.ignored_type, "Ignored: mount(8) passes it");
  line.named = {
      {"ack", "What write(2) and fsync(2) wait for: buffered, commit or spool (default: buffered)"},
      {"timeout", "Timeout of every request, after which it fails with EIO (default: 30s)"},
      {"connect-timeout", "Timeout of the first connection (default: 5s)"},
      {"entry-timeout",
       "Seconds for which the kernel caches directory entries (default: 1 for directories, 0 for "
       "files; listed entries until they change)"},
      {"attr-timeout",
       "Seconds for which the kernel caches attributes (default: until they change)"},
      {"queue", "Maximum size of unacknowledged appends, such as 64M"},
      {"readahead", "Read-ahead per sequentially read file, such as 8M"},
      {"cache", "Size of the read cache, such as 64M; 0 disables it"},
      {"spool",
       "Local directory that buffers appends while the cluster is unavailable (default: none)"},
      {"spool-size", "Maximum size of the spool (default: 10G)"},
      {"cluster", "UUID of the cluster; any other is refused"},
      {"identity",
       "Identity file for a closed (mutual TLS) cluster, or none (default: the saved one)"},
      {"metrics", "host:port on which to serve /metrics for Prometheus (default: none)"},
  };
  for (CommandLine::NamedOption& option : line.named)
    program.Add(std::string("--") + option.name, option.value, option.help);
  program.AddFlag("--allow-other", line.allow_other,
                  "Allow access by other users (default for root)");
  program.AddFlag("--read-only", line.read_only, "Mount read-only");
  program.AddFlag("--inotify", line.inotify,
                  "Emit inotify events for changes made on other hosts (needs root)");
  program.AddFlag("--keeper", line.keeper,
                  "Fail if no keeper can run. By default a keeper preserves the open files when "
                  "the daemon crashes or is upgraded; -o nokeeper turns it off");
}

absl::StatusOr<MountOptions> OptionsOf(const CommandLine& line) {
  MountOptions options;
  options.mountpoint = line.mountpoint;
  options.sloppy = line.sloppy;
  for (const auto& [is_set, name] :
       {std::pair(line.allow_other, "allow_other"), std::pair(line.read_only, "ro"),
        std::pair(line.inotify, "inotify"), std::pair(line.keeper, "keeper")})
    if (is_set) APPENDFS_RETURN_IF_ERROR(ApplyOption(name, std::nullopt, options));
  APPENDFS_RETURN_IF_ERROR(ParseSource(line.source, options));
  for (const CommandLine::NamedOption& option : line.named) {
    std::string name = option.name;
    std::replace(name.begin(), name.end(), '-', '_');
    if (!option.value.empty()) APPENDFS_RETURN_IF_ERROR(ApplyOption(name, option.value, options));
  }
  for (const std::string& list : line.lists) APPENDFS_RETURN_IF_ERROR(ApplyOptions(list, options));
  APPENDFS_RETURN_IF_ERROR(CheckConsistency(options));
  if (line.debug) APPENDFS_RETURN_IF_ERROR(ApplyOption("debug", std::nullopt, options));
  options.foreground = options.foreground || line.foreground || options.debug;
  return options;
}

}  // namespace appendfs::fuse
