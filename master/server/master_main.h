#pragma once

namespace appendfs {

// Runs `appendfs-master` and returns its exit code. It is part of a library so that its headers are
// not compiled again for main().
int MasterMain(int argc, char** argv);

}  // namespace appendfs
