#pragma once

#include <string>
#include <vector>

#include "common/status.h"

namespace appendfs {

enum class StandardError { kInherit, kDiscard };

// Runs a program from PATH with this process's environment and descriptors, and waits for it.
// Fails unless it exits with 0.
absl::Status RunProgram(std::vector<std::string> arguments,
                        StandardError errors = StandardError::kInherit);

}  // namespace appendfs
