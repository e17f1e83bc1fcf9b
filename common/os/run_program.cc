#include "common/os/run_program.h"

#include <fcntl.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/os/unique_fd.h"
#include "common/str_cat.h"

namespace appendfs {

absl::Status RunProgram(std::vector<std::string> arguments, StandardError errors) {
  std::vector<char*> pointers;
  pointers.reserve(arguments.size() + 1);
  for (std::string& argument : arguments) pointers.push_back(argument.data());
  pointers.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  if (errors == StandardError::kDiscard)
    posix_spawn_file_actions_addopen(&actions, STDERR_FILENO, "/dev/null", O_WRONLY, 0);
  pid_t child = 0;
  const int error = posix_spawnp(&child, pointers[0], &actions, nullptr, pointers.data(), environ);
  posix_spawn_file_actions_destroy(&actions);
  if (error != 0) return ErrnoError("run", arguments[0], error);
  int status = 0;
  if (Retry([&] { return waitpid(child, &status, 0); }) == child && status == 0)
    return absl::OkStatus();
  return MakeError(v1::INPUT_OUTPUT, StrCat(arguments[0], " has failed"));
}

}  // namespace appendfs
