#include "master/monitoring/quota_health.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_format.h"
#include "common/str_cat.h"
#include "common/util/plural.h"
#include "common/util/units.h"
#include "master/base/problems.h"
#include "master/state/paths.h"
#include "master/state/quotas.h"

namespace appendfs {
namespace {

constexpr size_t kMaxNamedQuotas = 10;

// Any writer can rename a directory, and operators paste the commands into a shell.
std::string PathAsShellWord(const std::string& path) {
  std::string escaped;
  for (const char byte : path) {
    if (absl::ascii_isalnum(byte) || std::string_view("/._-+:@").find(byte) != std::string::npos)
      escaped += byte;
    else
      absl::StrAppendFormat(&escaped, "\\x%02x", static_cast<unsigned char>(byte));
  }
  return escaped == path ? path : StrCat("$'", escaped, "'");
}

std::string DescribeUsedUp(const std::string& path, const v1::QuotaRecord& quota) {
  // The suggestion leaves at least 1 GiB for the backlog in the writers' spools.
  const uint64_t gibibytes = ((quota.used_bytes() + quota.used_bytes() / 4) >> 30) + 2;
  const std::string word = PathAsShellWord(path);
  return StrCat("the quota of ", word, " is used up (", BytesToString(quota.used_bytes()), " of ",
                BytesToString(quota.max_bytes()),
                "), and appends are refused: raise it with 'appendfs quota set ", word, " --bytes ",
                gibibytes, "G', or remove files and run 'appendfs trash purge ", word, "'");
}

std::string DescribeFileLimit(const std::string& path, const v1::QuotaRecord& quota) {
  const std::string word = PathAsShellWord(path);
  return StrCat("the quota of ", word, " is used up (", quota.used_files(), " of ",
                Counted(quota.max_files(), "file"),
                "), and new files are refused: raise it with 'appendfs quota set ", word,
                " --files ", 2 * quota.used_files(),
                "', or remove files and run 'appendfs trash purge ", word, "'");
}

bool IsAtLimit(const v1::QuotaRecord& quota, QuotaLimit limit) {
  return limit == QuotaLimit::kBytes
             ? quota.max_bytes() != 0 && quota.used_bytes() >= quota.max_bytes()
             : quota.max_files() != 0 && quota.used_files() >= quota.max_files();
}

}  // namespace

void AddQuotaProblems(const KeyValueReader& tables, QuotaLimit limit,
                      std::span<const uint64_t> refusing, v1::GetStatusResponse& status) {
  std::map<std::string, v1::QuotaRecord> used_up;
  for (const uint64_t nearest : refusing) {
    // The quota or its directory may have been removed since the refusal.
    for (const auto& [id, quota] : QuotasFrom(tables, nearest).value_or(std::vector<Quota>())) {
      if (quota.removed() || !IsAtLimit(quota, limit)) continue;
      if (const auto path = PathOfDirectory(tables, InodeId(quota.directory())); path.ok())
        used_up.emplace(path->empty() ? "/" : *path, quota);
    }
  }
  size_t named = 0;
  for (const auto& [path, quota] : used_up) {
    if (named++ == kMaxNamedQuotas)
      return problems::Add(
          status, problems::kQuotaUsedUp,
          StrCat(Counted(used_up.size() - kMaxNamedQuotas, "more quota is", "more quotas are"),
                 " used up: see 'appendfs quota ls'"));
    problems::Add(
        status, problems::kQuotaUsedUp,
        limit == QuotaLimit::kBytes ? DescribeUsedUp(path, quota) : DescribeFileLimit(path, quota));
  }
}

}  // namespace appendfs
