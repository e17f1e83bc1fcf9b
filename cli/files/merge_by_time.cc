#include "cli/files/merge_by_time.h"

#include <algorithm>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "cli/files/line_sorter.h"
#include "cli/files/log_search.h"
#include "cli/files/merge_input.h"
#include "cli/files/plan_files.h"
#include "client/follow/rotation_tracker.h"
#include "client/meta/path.h"
#include "client/search/ordered_jobs.h"
#include "common/interruption.h"
#include "common/log_chain.h"

namespace appendfs::cli {
namespace {

constexpr uint64_t kMergeBufferBytes = 64 << 20;  // shared by the readers of all logs
constexpr size_t kMergeOpenThreads = 8;           // opening a file takes several round trips

using MergeInputs = std::vector<std::unique_ptr<MergeInput>>;

// Returns the path from which a file was rotated, or else its own. Only the name shows this for
// compressed copies and for the files of logrotate.
std::string PathBeforeRotation(const SelectedLog& log) {
  constexpr size_t kDateDigits = 8;
  if (log.files.back().status.rotated) return std::string(WithoutRotationStamp(log.path));
  if (log.files.back().status.log) return log.path;
  const std::string_view name = LastComponent(log.path);
  // "worker.1.log" is a log of its own, unlike "worker.log.1" and "worker-20260301.log".
  for (const std::string& original : LogNamesOf(name))
    if (name.starts_with(original) || name.size() > original.size() + kDateDigits)
      return log.path.substr(0, log.path.size() - name.size()) + original;
  return log.path;
}

// Puts the files of each log together, at the place of the first, and oldest first. Log ids
// increase with time, but a compressed copy is newer than the files that follow it.
void OrderRotatedFiles(MergeInputs& inputs) {
  std::map<std::string, size_t> by_path;
  std::map<InodeId, size_t> by_id;
  std::multimap<std::tuple<size_t, bool, InodeId, uint64_t>, std::unique_ptr<MergeInput>> ordered;
  for (std::unique_ptr<MergeInput>& input : inputs) {
    const FileStatus& file = input->log().files.back().status;
    size_t place = by_path.emplace(PathBeforeRotation(input->log()), ordered.size()).first->second;
    place = by_id.emplace(LogOf(file), place).first->second;
    const std::tuple key(place, input->encoded() == nullptr, LogOf(file), file.log_offset);
    ordered.emplace(key, std::move(input));
  }
  inputs.clear();
  for (auto& [key, input] : ordered) inputs.push_back(std::move(input));
}

// One call of MergeByTime.
class Merger final : private LogListener {
 public:
  Merger(Client& client, FileSearch& search, const MergeOptions& options, PrintLine print)
      : client_(client), search_(search), options_(options), print_(print) {}

  // Returns the inputs that have lines, each at its first.
  MergeInputs Open(const std::vector<SelectedLog>& logs);
  absl::Status Run(MergeInputs inputs);

 private:
  // The file of lines that wait in the sorter.
  struct HeldFile {
    const SelectedLog* log = nullptr;
    std::string path;
    FileInLog file;
    std::optional<ReadSource> encoded;
  };
  // Prints the input's line, or holds it if a later one may be earlier.
  absl::Status PrintOrHold(const MergeInput& input, size_t index);
  // Prints the held lines up to a time, and within that millisecond up to an input.
  absl::Status PrintHeld(std::pair<uint64_t, size_t> limit);
  absl::Status PrintEncoded(const ReadSource& source);
  // Reports what MergeInput::Next has met.
  void AfterStep(MergeInput& input, bool has_more);

  absl::Status OnLine(const LogLine& line) override { return printed_ = print_(line); }
  absl::Status Flush() override { return absl::OkStatus(); }
  void OnWarning(const std::string& path, FileWarning warning) override {
    options_.warn(path, warning);
  }
  void OnFailure(const absl::Status& status) override {
    if (printed_.ok()) options_.fail(status);
  }

  Client& client_;
  FileSearch& search_;
  const MergeOptions& options_;
  const PrintLine print_;
  absl::Status printed_;
  LineSorter held_;
  std::deque<HeldFile> held_files_;
  std::map<std::pair<size_t, InodeId>, size_t> held_indexes_;  // by input and inode
};

MergeInputs Merger::Open(const std::vector<SelectedLog>& logs) {
  std::vector<const SelectedLog*> recent;
  const auto is_old = [this](const SelectedFile& file) {
    return IsOlderThan(file, search_.options().since_ns);
  };
  for (const SelectedLog& log : logs)
    if (!log.has_no_match && !std::ranges::all_of(log.files, is_old)) recent.push_back(&log);
  const uint64_t buffer_bytes = std::clamp<uint64_t>(
      kMergeBufferBytes / std::max<size_t>(recent.size(), 1), 4 << 10, 1 << 20);
  const auto cancellation = std::make_shared<Interruption>();
  const OnInterruption cancel(
      [cancellation] { cancellation->Fire(MakeError(v1::INTERRUPTED, "search cancelled")); });
  using Opened = std::pair<std::unique_ptr<MergeInput>, bool>;
  OrderedJobs<Opened> opening(recent.size(), kMergeOpenThreads, [&](size_t number, auto give) {
    if (cancellation->fired()) return;
    const InterruptionScope scope(cancellation.get());
    auto input = std::make_unique<MergeInput>(client_, search_, *recent[number],
                                              options_.selects_all, buffer_bytes);
    const bool has_lines = input->Next();
    give({std::move(input), has_lines});
  });
  MergeInputs inputs;
  while (std::optional<Opened> opened = opening.Next()) {
    AfterStep(*opened->first, opened->second);
    if (opened->second) inputs.push_back(std::move(opened->first));
  }
  return inputs;
}

void Merger::AfterStep(MergeInput& input, bool has_more) {
  for (const auto& [path, warning] : input.TakeWarnings()) options_.warn(path, warning);
  for (const absl::Status& failure : input.TakeFailures()) options_.fail(failure);
  if (!has_more && options_.on_end) options_.on_end(input.log(), input.context());
}

absl::Status Merger::PrintEncoded(const ReadSource& source) {
  const SelectedFile file{
      .path = source.path, .mtime_known = false, .max_size = source.size, .open = source.file};
  SearchLog(client_, search_, {source.path, {file}}, {.times = true}, *this);
  return printed_;
}

absl::Status Merger::PrintOrHold(const MergeInput& input, size_t index) {
  const LogLine& line = input.line();
  const ReadSource* const encoded = input.encoded();
  if (line.time->written_ms == input.earliest_ms())
    return encoded != nullptr ? PrintEncoded(*encoded) : print_(line);
  const auto [file, is_new] =
      held_indexes_.try_emplace({index, line.file.inode}, held_files_.size());
  if (is_new)
    held_files_.push_back({&input.log(), std::string(line.path), line.file,
                           encoded != nullptr ? std::optional(*encoded) : std::nullopt});
  return held_.Push({{*line.time, index, 0, file->second, line.found.offset, line.found.is_context},
                     std::string(line.found.bytes)});
}

absl::Status Merger::PrintHeld(std::pair<uint64_t, size_t> limit) {
  while (!held_.empty() && InterruptionStatus().ok()) {
    const auto& [header, bytes] = held_.top();
    if (std::pair(header.time.written_ms, header.input) > limit) break;
    const HeldFile& from = held_files_[header.file];
    const FoundLine found{bytes, header.offset, 0, header.is_context};
    APPENDFS_RETURN_IF_ERROR(from.encoded ? PrintEncoded(*from.encoded)
                                          : print_({from.log->path, from.log->is_rotated, from.path,
                                                    from.file, found, header.time}));
    APPENDFS_RETURN_IF_ERROR(held_.Pop());
  }
  return InterruptionStatus();
}

// It always continues with the input that may have the earliest line. A log with one writer is in
// order, so its lines are not held.
absl::Status Merger::Run(MergeInputs inputs) {
  std::set<std::pair<uint64_t, size_t>> next;  // MergeInput::earliest_ms, and the input's index
  for (const auto& input : inputs) next.emplace(input->earliest_ms(), next.size());
  while (!next.empty()) {
    auto first = next.extract(next.begin());
    auto& [earliest_ms, index] = first.value();
    MergeInput& input = *inputs[index];
    APPENDFS_RETURN_IF_ERROR(PrintHeld(first.value()));
    APPENDFS_RETURN_IF_ERROR(PrintOrHold(input, index));
    const bool has_more = input.Next();
    AfterStep(input, has_more);
    if (has_more) {
      earliest_ms = input.earliest_ms();
      next.insert(std::move(first));
    } else {
      inputs[index].reset();
    }
  }
  return PrintHeld({UINT64_MAX, SIZE_MAX});
}

}  // namespace

absl::Status MergeByTime(Client& client, std::vector<SelectedLog> logs, FileSearch& search,
                         const MergeOptions& options, PrintLine print) {
  PlanFiles(client, search, {.with_times = true, .as_text = options.selects_all, .merges = true},
            logs);
  Merger merger(client, search, options, print);
  MergeInputs inputs = merger.Open(logs);
  OrderRotatedFiles(inputs);
  return merger.Run(std::move(inputs));
}

}  // namespace appendfs::cli
