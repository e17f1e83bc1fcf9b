#include "master/storage/rocksdb_logger.h"

#include <glog/logging.h>

#include <cstdarg>
#include <cstdio>
#include <string_view>

namespace appendfs {
namespace {

constexpr size_t kMaxLogLineBytes = 2000;

class RocksDbLogger final : public rocksdb::Logger {
 public:
  RocksDbLogger() : Logger(rocksdb::InfoLogLevel::WARN_LEVEL) {}

  void Logv(const char* format, va_list arguments) override {
    Logv(rocksdb::InfoLogLevel::WARN_LEVEL, format, arguments);
  }
  void Logv(const rocksdb::InfoLogLevel level, const char* format, va_list arguments) override {
    if (level < GetInfoLogLevel() || level == rocksdb::InfoLogLevel::HEADER_LEVEL) return;
    char text[kMaxLogLineBytes];
    const int length = std::vsnprintf(text, sizeof(text), format, arguments);
    if (length < 0) return;
    std::string_view message(text);
    while (message.ends_with('\n')) message.remove_suffix(1);
    // RocksDB gives these warnings about healthy files, as when it verifies their checksums.
    for (const char* harmless : {"opened without unique ID", "Tail prefetch size"})
      if (message.find(harmless) != std::string_view::npos) return;
    if (level == rocksdb::InfoLogLevel::WARN_LEVEL)
      LOG(WARNING) << "RocksDB: " << message;
    else
      LOG(ERROR) << "RocksDB: " << message;
  }
};

}  // namespace

std::shared_ptr<rocksdb::Logger> MakeRocksDbLogger() { return std::make_shared<RocksDbLogger>(); }

}  // namespace appendfs
