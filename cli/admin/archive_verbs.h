#pragma once

#include <string>

#include "cli/support/context.h"
#include "cli/support/json.h"
#include "cli/support/master_admin_client.h"
#include "proto/admin.pb.h"

namespace appendfs::cli {

// Adds `appendfs archive`, which manages the backups of the metadata in a bucket.
void AddArchiveVerbs(CLI::App& app, Context& context);

Json ArchiveStatusToJson(const v1::ArchiveStatus& status);
// Returns one line with the time up to which the metadata can be restored.
std::string DescribeArchive(const v1::ArchiveStatus& status);
std::string DescribeArchiveUsage(const v1::ArchiveUsage& usage);
// These return whole lines: all problems and warnings, or only those about lifecycle rules.
std::string DescribeArchiveProblems(const v1::ArchiveStatus& status);
std::string DescribeLifecycle(const v1::ArchiveStatus& status);

// Adds `verify` and `accept-loss` to `appendfs archive`.
void AddArchiveVerifyVerbs(CLI::App& archive, Context& context);

// Starts a round, and polls until one is complete. Gives up if rounds fail and nothing is uploaded
// for `limit`.
absl::StatusOr<v1::ArchiveStatus> AwaitSync(const MasterAdminClient& master, Duration limit,
                                            bool shows_progress);

}  // namespace appendfs::cli
