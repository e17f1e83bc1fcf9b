// Part of each unit test of a build with planted bugs: APPENDFS_PLANT names one, as for programs.
#include <cstdio>
#include <cstdlib>

#include "common/planted.h"

namespace appendfs {
namespace {

[[maybe_unused]] const bool planted_at_start = [] {
  const char* const bug = std::getenv("APPENDFS_PLANT");
  if (bug == nullptr || Plant(bug)) return bug != nullptr;
  std::fprintf(stderr, "APPENDFS_PLANT=%s: no such bug; common/planted.h has them\n", bug);
  std::exit(2);
}();

}  // namespace
}  // namespace appendfs
