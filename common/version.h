#pragma once

namespace appendfs {

// Returns this build's release, such as "0.2.0", from the file VERSION. It is a function so that a
// new release recompiles only one source.
const char* ProgramVersion();

}  // namespace appendfs
