#pragma once

namespace appendfs {

// Passes the messages that current releases of gRPC and Protobuf log through Abseil to glog, at the
// debug level. The setting is for the whole process, so only our own programs call this, once.
void RedirectAbseilLog();

}  // namespace appendfs
