#include "common/config/log_files.h"

#include <glog/logging.h>
#include <sys/utsname.h>

#include <algorithm>
#include <filesystem>
#include <map>
#include <system_error>

#include "common/str_cat.h"

namespace appendfs {
namespace {

constexpr size_t kMaxFullLogFiles = 8;

// glog names a file PROGRAM.HOST.USER.log.SEVERITY.DATE-TIME.PID. An operator's copy, such as a
// compressed one, has a further suffix, and other hosts may share the directory.
bool IsLogFileName(std::string_view name, std::string_view program, int severity) {
  const std::string middle =
      StrCat(".log.", google::GetLogSeverityName(static_cast<google::LogSeverity>(severity)), ".");
  const size_t at = name.rfind(middle);
  utsname host{};
  if (at == name.npos || uname(&host) != 0) return false;
  const std::string_view end = name.substr(at + middle.size());
  return name.starts_with(StrCat(program, ".", std::string_view(host.nodename), ".")) &&
         end.find_first_not_of("0123456789-.") == end.npos && std::ranges::count(end, '.') == 1;
}

}  // namespace

// Errors are ignored, because the caller is the logger itself. Its next call tries again.
void RemoveExcessLogFiles(const std::string& directory, std::string_view program, int severity) {
  std::multimap<std::filesystem::file_time_type, std::filesystem::path> full;
  std::error_code error;
  for (std::filesystem::directory_iterator file(directory, error), end; file != end;
       file.increment(error)) {
    if (!IsLogFileName(file->path().filename().string(), program, severity)) continue;
    if (file->file_size(error) < kMaxLogFileBytes || error) continue;
    if (const auto time = file->last_write_time(error); !error) full.emplace(time, file->path());
  }
  for (; full.size() > kMaxFullLogFiles; full.erase(full.begin()))
    std::filesystem::remove(full.begin()->second, error);
}

}  // namespace appendfs
