#include "common/os/run_program.h"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/os/unique_fd.h"
#include "common/str_cat.h"

namespace appendfs {

absl::Status RunProgram(std::vector<std::string> arguments) {
  std::vector<char*> pointers;
  pointers.reserve(arguments.size() + 1);
  for (std::string& argument : arguments) pointers.push_back(argument.data());
  pointers.push_back(nullptr);
  pid_t child = 0;
  if (const int error =
          posix_spawnp(&child, pointers[0], nullptr, nullptr, pointers.data(), environ))
    return ErrnoError("run", arguments[0], error);
  int status = 0;
  if (Retry([&] { return waitpid(child, &status, 0); }) == child && status == 0)
    return absl::OkStatus();
  return MakeError(v1::INPUT_OUTPUT, StrCat(arguments[0], " has failed"));
}

}  // namespace appendfs
