#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/ids.h"
#include "master/state/ops/operation.h"

namespace appendfs {

// The rules of a directory that is removed, and recreated by a restore from the trash. They stay in
// its retired quota record, which exists for as long as a file in the trash is charged to it.

// Sets MetaResult.removed_rules if the directory, which is being removed, has rules that protect
// or remove files.
absl::Status NoteRemovedRules(Operation& operation, const v1::InodeRecord& directory,
                              InodeId parent, std::string_view name);

// Gives `directory` the rules of the removed directory `original`, if `file` is still charged to
// them. Returns a description of the rules, which is empty if there were none.
absl::StatusOr<std::string> RestoreRules(Operation& operation, const v1::InodeRecord& file,
                                         InodeId original, InodeId directory);

// Returns how a file that was charged to `before` is less protected in `directory`, as the end of a
// sentence, or nothing.
absl::StatusOr<std::string> DescribeLostProtection(const KeyValueReader& tables, uint64_t before,
                                                   InodeId directory);

}  // namespace appendfs
