#pragma once

#include <vector>

#include "cli/mounts/local_mounts.h"
#include "cli/support/context.h"

namespace appendfs::cli {

// Adds `mounts`, `mount-stats`, `mount-restart`, `abort` and `umount`, for this machine's mounts.
void AddMountVerbs(CLI::App& app, Context& context);
void AddUmountVerb(CLI::App& app, Context& context);
// Adds `spool ls`, `spool cat` and `spool drop`, for the spools on this machine.
void AddSpoolVerbs(CLI::App& app, Context& context);

// Prints one line per mount. Returns kUnhealthy if any mount is not serving.
ExitCode PrintMounts(const std::vector<MountReport>& mounts, Output& output);
// Prints a mount's statistics. `one_line` selects single-line JSON, for repeated output.
void PrintMountStats(const v1::GetMountStatsResponse& stats, bool one_line, Output& output);

}  // namespace appendfs::cli
