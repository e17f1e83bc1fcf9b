#include "common/version.h"

namespace appendfs {

const char* ProgramVersion() { return APPENDFS_VERSION; }

}  // namespace appendfs
