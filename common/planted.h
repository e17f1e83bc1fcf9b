#pragma once

#include <string_view>

// Other builds do not include the list, so that a new bug does not recompile them.
#ifdef APPENDFS_PLANTED
#include "common/planted_bugs.h"
#endif

// Deliberate bugs, used to prove that the simulator or a test detects them: `if
// (PLANTED(kVoteBeforeSync)) ...`. They exist only in a build configured with -Dplanted=true, where
// one of them is selected by name at startup (programs read APPENDFS_PLANT from the environment).
// In any other build PLANTED is false at compile time and the code is removed.

namespace appendfs {

#ifdef APPENDFS_PLANTED
inline constexpr bool kPlantedBuild = true;
inline Planted planted_now = Planted::kNothing;
// Activates the named bug. Returns false if there is no such bug.
inline bool Plant(std::string_view name) {
  int number = 0;
  for (const PlantedBug& bug : kPlantedBugs) {
    ++number;
    if (name == bug.name) return planted_now = static_cast<Planted>(number), true;
  }
  return false;
}
#define PLANTED(name) (::appendfs::planted_now == ::appendfs::Planted::name)
#else
inline constexpr bool kPlantedBuild = false;
inline bool Plant(std::string_view) { return false; }
#define PLANTED(name) false
#endif

}  // namespace appendfs
