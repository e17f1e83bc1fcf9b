#pragma once

#include <string>
#include <vector>

#include "cli/support/context.h"
#include "proto/quota.pb.h"
#include "proto/retention.pb.h"
#include "proto/trash.pb.h"

namespace appendfs::cli {

class MasterAdminClient;

// --- trash_verbs.cc ---

// Adds `appendfs trash`, which lists, restores and purges removed files.
void AddTrashVerbs(CLI::App& app, Context& context);

// Selects the files for `trash restore PATH`: the most recently removed file at `path`, or if there
// is none, the most recently removed file at each path below it.
std::vector<v1::TrashedFile> ChooseToRestore(const std::string& path,
                                             const std::vector<v1::TrashedFile>& removed);

// --- quota_verbs.cc ---

// Adds `appendfs quota`, which manages the byte and file limits of directory trees.
void AddQuotaVerbs(CLI::App& app, Context& context);

// Returns the quotas that apply to `path`, innermost first, or all quotas if `path` is empty.
absl::StatusOr<v1::ListQuotasResponse> QuotasAt(const MasterAdminClient& master,
                                                const std::string& path);

// Warns of each quota at or above `path` that is used up before the expiry rules in it remove
// files. Only the operator can decide which of those rules should give way.
void WarnOfQuotasBelowExpiry(const MasterAdminClient& master, const std::string& path,
                             const Context& context);

void PrintQuotas(const v1::ListQuotasResponse& quotas, Output& output);

// --- retention_verbs.cc ---

// Adds `appendfs retain` (WORM retention) and `appendfs seal` (no further appends).
void AddRetentionVerbs(CLI::App& app, Context& context);

// Prints the retention policies and, if a file was queried, its state.
void PrintRetention(const v1::GetRetentionResponse& retention, Output& output);

// --- rotate_verb.cc ---

// Adds `appendfs rotate`, which shows and sets the rules that rotate logs, and rotates single
// files.
void AddRotateVerb(CLI::App& app, Context& context);

// --- expire_verb.cc ---

// Adds `appendfs expire`, which shows and sets the rules that remove old files.
void AddExpireVerb(CLI::App& app, Context& context);

// --- compress_verb.cc ---

// Adds `appendfs compress`, which shows and sets the compression level of directories.
void AddCompressVerb(CLI::App& app, Context& context);

}  // namespace appendfs::cli
