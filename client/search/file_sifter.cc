#include "client/search/file_sifter.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "common/interruption.h"

namespace appendfs {
namespace {

// A server answers after a tenth of a second, but a new link takes some round trips.
constexpr std::chrono::milliseconds kSiftTimeout{1000};
constexpr size_t kSiftsPerRound = 32;

auto CountUndecided(const std::string& verdicts) {
  return std::ranges::count(verdicts, char{v1::Sift::UNDECIDED});
}

}  // namespace

absl::Status SiftFiles(SearchQueries& cluster, const FileFilter& filter,
                       std::vector<v1::PlanSearchResponse::SiftList> lists,
                       absl::flat_hash_set<InodeId>& remaining) {
  if (!filter.request) return absl::OkStatus();
  std::vector<SearchQueries::Scan> scans;
  std::vector<const v1::PlanSearchResponse::SiftList*> asked;  // one for each scan
  const auto finish = [&](const v1::PlanSearchResponse::SiftList& list, std::string_view verdicts) {
    for (size_t i = 0; const uint64_t file : list.files())
      if (i >= verdicts.size() || verdicts[i++] != v1::Sift::EXCLUDED) remaining.emplace(file);
  };
  for (auto next = lists.begin(); next != lists.end() || !scans.empty();) {
    for (; next != lists.end() && scans.size() < kSiftsPerRound; ++next) {
      if (next->address().empty() || filter.load->HasFailed(next->address())) {
        finish(*next, "");
        continue;
      }
      v1::Sift& sift = *scans.emplace_back(next->address(), *filter.request, kSiftTimeout)
                            .request.mutable_sift();
      sift.set_chunks(std::move(*next->mutable_chunks()));
      sift.set_grant(next->grant());
      sift.mutable_verdicts()->resize(static_cast<size_t>(next->files_size()));
      asked.push_back(&*next);
    }
    cluster.ScanChunks(scans);
    APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
    std::vector<SearchQueries::Scan> answered = std::exchange(scans, {});
    for (size_t i = 0; const auto* const list : std::exchange(asked, {})) {
      SearchQueries::Scan& scan = answered[i++];
      std::string& verdicts = *scan.request.mutable_sift()->mutable_verdicts();
      const std::string& newer = scan.response.verdicts();
      const bool has_progress = scan.status.ok() && newer.size() == verdicts.size() &&
                                CountUndecided(newer) < CountUndecided(verdicts);
      if (has_progress) verdicts = newer;
      if (IsTransient(scan.status)) filter.load->NoteFailure(scan.address);
      if (!has_progress || CountUndecided(verdicts) == 0) {
        finish(*list, verdicts);
        continue;
      }
      scans.emplace_back(scan.address, std::move(scan.request), kSiftTimeout);
      asked.push_back(list);
    }
  }
  return absl::OkStatus();
}

}  // namespace appendfs
