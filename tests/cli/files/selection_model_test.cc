// Selects logs by a time range, as cat, grep, tail and the console do, after random changes of the
// real namespace. The rule: each byte that was appended in the range under a selected name is in
// one selected file, or lies in a reported gap.

#include <gtest/gtest.h>

#include <algorithm>
#include <set>

#include "cli/files/file_selector.h"
#include "tests/client/follow/model_logs.h"

namespace appendfs::cli {
namespace {

void CheckSelection(ModelLogs& logs, const TimeRange& times) {
  logs.Note("  select from ", times.since_ns, " until ", times.until_ns);
  bool has_failed = false;
  const SelectOptions options{
      .files = {.recursive = logs.target().kind == FollowTarget::Kind::kTree},
      .times = times,
      .fail = [&](const absl::Status&) { has_failed = true; }};
  const Selection selection = SelectLogs(logs.client(), {logs.target().path}, options).value();
  if (has_failed && selection.logs.empty()) return;  // the error says that no file has the path
  std::set<InodeId> files;
  for (const SelectedLog& log : selection.logs)
    for (const SelectedFile& file : log.files) {
      logs.Note("  selected ", file.path, " = ", file.status.inode);
      EXPECT_TRUE(files.insert(file.status.inode).second) << file.path << " is repeated";
    }
  for (const auto& [path, gap] : selection.gaps.logs)
    logs.Note("  gap in ", path, ": log ", gap.log, " from ", gap.begin, " to ", gap.end);
  for (size_t number = 0; number < logs.writes().size(); ++number) {
    const ModelLogs::Write& write = logs.writes()[number];
    if (!write.had_selected_name || files.contains(write.file) || write.time_ns < times.since_ns ||
        (times.until_ns != 0 && write.time_ns >= times.until_ns))
      continue;
    EXPECT_TRUE(logs.log(write.log).is_disturbed) << "write " << number << " is not selected";
    EXPECT_TRUE(
        std::ranges::any_of(selection.gaps.logs, [&](auto& one) { return Covers(one.gap, write); }))
        << "write " << number << " of log " << write.log << " is lost without a gap";
  }
}

TEST(SelectionModel, RandomChanges_EachByteIsSelectedOnceOrReported) {
  for (auto [seed, end] = ReaderSeeds(); seed < end; ++seed) {
    ModelLogs logs(seed);
    std::vector<uint64_t> times = {logs.WallNanos()};
    for (uint64_t steps = 5 + logs.Pick(60); steps > 0; --steps) {
      logs.Step();
      times.push_back(logs.WallNanos() + 1);
    }
    const uint64_t one = times[logs.Pick(times.size())], other = times[logs.Pick(times.size())];
    for (const bool has_plans : {false, true}) {
      logs.client().has_plans = has_plans;
      if (!HasFailure()) CheckSelection(logs, {.since_ns = one});
      if (!HasFailure()) CheckSelection(logs, {.until_ns = one});
      if (!HasFailure()) CheckSelection(logs, {std::min(one, other), std::max(one, other)});
    }
    ASSERT_FALSE(HasFailure()) << "APPENDFS_TEST_SEED=" << seed << "\n" << logs.trace();
  }
}

}  // namespace
}  // namespace appendfs::cli
