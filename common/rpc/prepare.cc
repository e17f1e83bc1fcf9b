#include "common/rpc/prepare.h"

#include <glog/logging.h>
#include <grpc/grpc.h>
#include <grpc/support/log.h>
#include <grpcpp/version_info.h>

#include <cstdlib>
#include <mutex>
#include <string_view>

namespace appendfs {

void PrepareGrpc() {
  static std::once_flag once;
  std::call_once(once, [] {
#if GRPC_CPP_VERSION_MINOR < 67  // later releases log through Abseil (common/config/abseil_log.h)
    gpr_set_log_function([](gpr_log_func_args* entry) {
      VLOG(1) << "grpc " << entry->file << ":" << entry->line << ": " << entry->message;
      // After a failed gRPC assertion the process aborts, so always log that message.
      if (std::string_view(entry->message).starts_with("assertion failed"))
        LOG(ERROR) << "grpc " << entry->file << ":" << entry->line << ": " << entry->message;
    });
#endif
    // Resolve names like every other program on this machine, with getaddrinfo and nsswitch.conf.
    // gRPC's default resolver queries DNS servers directly.
    setenv("GRPC_DNS_RESOLVER", "native", /*overwrite=*/0);
    grpc_init();  // never paired with grpc_shutdown, which could delay the exit
  });
}

}  // namespace appendfs
