#include "cli/files/merge_by_time.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "cli/files/line_printer.h"
#include "cli/support/format.h"
#include "cli/support/paths.h"
#include "cli/support/read_source.h"
#include "client/follow/rotation_tracker.h"
#include "client/meta/path.h"
#include "client/search/ordered_jobs.h"
#include "client/search/timed_match_reader.h"
#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

constexpr uint64_t kMergeBufferBytes = 64 << 20;  // shared by the readers of all files
constexpr size_t kMergeOutputBytes = 64 << 10;
constexpr size_t kMergeOpenThreads = 8;  // opening a file takes several round trips

// One file that still has lines.
struct MergeInput {
  std::string path;
  ReadSource source;
  std::unique_ptr<TimedLines> lines;       // at the next line to print; null if there is none
  std::optional<uint64_t> encoded_second;  // the mtime of a compressed file, which has no `lines`
  bool warned = false;
};

class Merger {
 public:
  Merger(FileSearch& search, const MergeOptions& options, Sink sink)
      : search_(search), options_(options), sink_(sink) {}

  absl::StatusOr<MergeInput> Open(Client& client, const SelectedFile& file,
                                  uint64_t read_bytes) const;
  // Prints the input's lines of its current span, and returns true if it has more lines after them.
  absl::StatusOr<bool> PrintSpan(MergeInput& input);
  absl::StatusOr<bool> Finish() {
    APPENDFS_RETURN_IF_ERROR(sink_(out_));
    return has_printed_;
  }

 private:
  // Takes output, and returns false if the sink has failed.
  bool Emit(const std::string& text);

  FileSearch& search_;
  const MergeOptions& options_;
  const Sink sink_;
  std::string out_;
  absl::Status broken_;
  bool has_printed_ = false;
};

absl::StatusOr<MergeInput> Merger::Open(Client& client, const SelectedFile& file,
                                        uint64_t read_bytes) const {
  MergeInput input{.path = file.path};
  APPENDFS_ASSIGN_OR_RETURN(input.source, OpenSelectedFile(client, file));
  const auto& [path, opened, size, end_unknown] = input.source;
  const LineSearch& search = options_.format.search;
  APPENDFS_ASSIGN_OR_RETURN(ByteRange range,
                            FindRecordRange(*opened, size, {search.since_ns, search.until_ns}));
  if (range.begin == size) return input;
  APPENDFS_ASSIGN_OR_RETURN(const bool is_encoded, IsEncoded(*opened, size));
  if (is_encoded) {
    APPENDFS_ASSIGN_OR_RETURN(const FileStatus status, opened->Stat());
    input.encoded_second = status.mtime_ns / 1'000'000'000;
    return input;
  }
  APPENDFS_ASSIGN_OR_RETURN(range, AlignToLines(*opened, size, range));
  if (options_.selects_all)
    input.lines = std::make_unique<TimedLineReader>(opened, range, read_bytes);
  else
    input.lines = std::make_unique<TimedMatchReader>(opened, search_, range, read_bytes);
  APPENDFS_ASSIGN_OR_RETURN(const bool has_line, input.lines->Next());
  if (!has_line) input.lines.reset();
  return input;
}

bool Merger::Emit(const std::string& text) {
  has_printed_ |= !text.empty();
  out_ += text;
  if (out_.size() >= kMergeOutputBytes && broken_.ok()) broken_ = sink_(std::exchange(out_, {}));
  return broken_.ok();
}

absl::StatusOr<bool> Merger::PrintSpan(MergeInput& input) {
  LinePrinter printer(input.path, options_.format, options_.with_names, search_.matcher(),
                      [this](const std::string& text) { return Emit(text); });
  absl::StatusOr<bool> has_line = false;
  if (input.encoded_second) {
    const absl::Status searched =
        search_.Run(*input.source.file, input.source.size, printer).status();
    if (!searched.ok() || !printer.damage().ok())
      has_line = searched.ok() ? printer.damage() : searched;
    if (printer.has_lines())
      options_.warn(StrCat(PrintableName(input.path),
                           ": is compressed or in UTF-16, so the append times of its lines are "
                           "unknown; all of them are printed at the file's modification time"));
  } else {
    const AppendTime span = input.lines->time();
    if (!span.exact && !std::exchange(input.warned, true))
      options_.warn(StrCat(PrintableName(input.path),
                           ": some lines are in a chunk without a time index, so they may be out "
                           "of order or from outside the time range"));
    printer.SetTime(span);
    do {
      if (!printer.OnLine({input.lines->line(), input.lines->offset()}).ok()) break;
      has_line = input.lines->Next();
    } while (has_line.value_or(false) && input.lines->time().second == span.second &&
             input.lines->time().exact == span.exact);
  }
  if (!Emit(printer.Take())) return broken_;
  if (!has_line.ok()) options_.fail(WithPath(input.path, has_line.status()));
  return has_line.value_or(false);
}

// Puts the files of each log together, at the place of the first, and oldest first. Inode numbers
// increase with time, but a compressed copy is newer than the files that follow it.
void OrderRotatedFiles(std::vector<MergeInput>& inputs) {
  std::map<std::string, size_t> places;
  std::multimap<std::tuple<size_t, bool, uint64_t, InodeId>, MergeInput> ordered;
  for (MergeInput& input : inputs) {
    const std::string_view name = LastComponent(input.path);
    const std::vector<std::string> logs = LogNamesOf(name);
    const std::string log =
        logs.empty() ? input.path : input.path.substr(0, input.path.size() - name.size()) + logs[0];
    const size_t place = places.try_emplace(log, places.size()).first->second;
    const std::tuple key(place, !input.encoded_second, input.encoded_second.value_or(0),
                         input.source.file->inode());
    ordered.emplace(key, std::move(input));
  }
  inputs.clear();
  for (auto& [key, input] : ordered) inputs.push_back(std::move(input));
}

}  // namespace

absl::StatusOr<bool> MergeByTime(Client& client, std::vector<SelectedFile> files,
                                 FileSearch& search, const MergeOptions& options, Sink sink) {
  std::erase_if(files, [&options](const SelectedFile& file) {
    return IsOlderThan(file, options.format.search.since_ns);
  });
  const uint64_t read_bytes =
      std::clamp<uint64_t>(kMergeBufferBytes / std::max<size_t>(files.size(), 1), 4 << 10, 1 << 20);
  Merger merger(search, options, sink);
  std::vector<MergeInput> inputs;
  using Opened = absl::StatusOr<MergeInput>;
  OrderedJobs<Opened> opening(files.size(), kMergeOpenThreads, [&](size_t number, auto give) {
    Opened opened = merger.Open(client, files[number], read_bytes);
    give(opened.ok() ? std::move(opened) : WithPath(files[number].path, opened.status()));
  });
  while (std::optional<Opened> opened = opening.Next()) {
    const absl::Status error = opened->ok() ? (*opened)->source.end_unknown : opened->status();
    if (!error.ok()) options.fail(error);
    if (opened->ok() && ((*opened)->lines || (*opened)->encoded_second))
      inputs.push_back(**std::move(opened));
  }
  OrderRotatedFiles(inputs);
  std::set<std::pair<uint64_t, size_t>>
      next;  // the second of each input's next line, and its index
  for (const MergeInput& input : inputs)
    next.emplace(input.lines ? input.lines->time().second : *input.encoded_second, next.size());
  while (!next.empty()) {
    const size_t index = next.extract(next.begin()).value().second;
    APPENDFS_ASSIGN_OR_RETURN(const bool has_more, merger.PrintSpan(inputs[index]));
    if (has_more)
      next.emplace(inputs[index].lines->time().second, index);
    else
      inputs[index] = {};
  }
  return merger.Finish();
}

}  // namespace appendfs::cli
