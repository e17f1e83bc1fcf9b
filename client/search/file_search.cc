#include "client/search/file_search.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/cleanup/cleanup.h"
#include "client/search/buffered_file.h"
#include "client/search/chunk_search.h"
#include "client/search/context_feeder.h"
#include "client/search/decompressor.h"
#include "client/search/excluding_matcher.h"
#include "client/search/line_joiner.h"
#include "client/search/ordered_jobs.h"
#include "client/search/part_joiner.h"
#include "client/search/planned_file.h"
#include "client/search/requiring_matcher.h"
#include "common/interruption.h"
#include "common/search/line_pattern.h"
#include "common/utf8.h"

namespace appendfs {
namespace {

constexpr uint64_t kLocalReadBytes = 1 << 20;
constexpr size_t kThreads = 8;  // search threads per file; each waits for one chunkserver

uint64_t EndOf(const v1::Chunk& chunk, const v1::Chunk* next, uint64_t size) {
  if (chunk.state() == v1::SEALED) size = std::min(size, chunk.base_offset() + chunk.length());
  return next == nullptr ? size : std::min(size, next->base_offset());
}

std::optional<ServerFilter> FilterFor(const LineSearch& search, const LineMatcher& matcher) {
  std::optional<ServerFilter> filter = matcher.server_filter();
  // The inverse of a filter that matches too many lines would hide some.
  if (filter && search.invert && !filter->is_exact) return std::nullopt;
  return filter;
}

// Compressed or encrypted bytes are not UTF-8, and a tenth of them are control characters. Text in
// a legacy encoding has none of those, and UTF-8 with a stray one is still text.
bool IsBinary(std::string_view first_bytes) {
  size_t controls = 0, invalid = 0;
  // The last character may be cut off.
  for (size_t at = 0; at + 3 < first_bytes.size();) {
    const DecodedChar next = DecodeUtf8(first_bytes.substr(at));
    invalid += next.length == 0 ? 1 : 0;
    const bool is_space = next.value >= '\a' && next.value <= '\r';
    controls += next.length == 1 && next.value < ' ' && !is_space && next.value != '\x1b' ? 1 : 0;
    at += std::max<size_t>(next.length, 1);
  }
  return controls > 0 && invalid > first_bytes.size() / 8;
}

FileFormat FormatOf(std::string_view first_bytes) {
  if (Decompressor::For(first_bytes) != nullptr) return FileFormat::kEncoded;
  return IsBinary(first_bytes) ? FileFormat::kBinary : FileFormat::kText;
}

// Returns the bytes that decide the file's format, or none if it is known to be text.
absl::StatusOr<Buffer> ReadFirstBytes(File& file, uint64_t size) {
  const auto* const known = dynamic_cast<const KnownText*>(&file);
  const auto first_bytes = known == nullptr ? std::nullopt : known->FirstBytes();
  if (size == 0 || (first_bytes && FormatOf(*first_bytes) == FileFormat::kText)) return Buffer();
  return file.Read(FileOffset(0), std::min(size, Decompressor::kMagicBytes));
}

}  // namespace

absl::StatusOr<FileFormat> FindFormat(File& file, uint64_t size) {
  APPENDFS_ASSIGN_OR_RETURN(const Buffer bytes, ReadFirstBytes(file, size));
  return FormatOf(bytes.view());
}

absl::StatusOr<bool> IsEncoded(File& file, uint64_t size) {
  APPENDFS_ASSIGN_OR_RETURN(const FileFormat format, FindFormat(file, size));
  return format == FileFormat::kEncoded;
}

FileSearch::FileSearch(Client& client, LineSearch search, CompiledPatterns patterns,
                       uint64_t max_read_bytes)
    : client_(client),
      search_(std::move(search)),
      patterns_(std::move(patterns)),
      filter_(FilterFor(search_, *patterns_.matcher)),
      max_read_bytes_(max_read_bytes) {}

absl::StatusOr<std::unique_ptr<FileSearch>> FileSearch::Create(Client& client, LineSearch search,
                                                               uint64_t max_read_bytes) {
  APPENDFS_ASSIGN_OR_RETURN(CompiledPatterns patterns,
                            CompilePatterns(search.patterns, search.syntax));
  for (const std::string& pattern : search.required) {
    APPENDFS_ASSIGN_OR_RETURN(const CompiledPatterns required,
                              CompilePatterns({pattern}, search.syntax));
    patterns.matcher = std::make_shared<RequiringMatcher>(patterns.matcher, required.matcher);
    if (patterns.warning.empty()) patterns.warning = required.warning;
  }
  if (!search.excluded.empty()) {
    APPENDFS_ASSIGN_OR_RETURN(const CompiledPatterns excluded,
                              CompilePatterns(search.excluded, search.syntax));
    patterns.matcher = std::make_shared<ExcludingMatcher>(patterns.matcher, excluded.matcher);
  }
  return std::unique_ptr<FileSearch>(
      new FileSearch(client, std::move(search), std::move(patterns), max_read_bytes));
}

std::unique_ptr<FileSearch> FileSearch::WithSince(uint64_t since_ns, bool counts_seconds) const {
  LineSearch search = search_;
  search.since_ns = since_ns;
  search.counts_seconds = counts_seconds;
  std::unique_ptr<FileSearch> other(
      new FileSearch(client_, std::move(search), patterns_, max_read_bytes_));
  other->load_ = load_;
  return other;
}

v1::ScanRequest FileSearch::MakeScanRequest(bool with_times, bool as_text) const {
  v1::ScanRequest request;
  request.set_as_text(as_text || !filter_ || search_.HasContext());
  if (!request.as_text()) *request.mutable_search() = MakeSearchRequest(search_, *filter_);
  if (const TimeRange times{search_.since_ns, search_.until_ns}; with_times || times.is_set())
    *request.mutable_times() = times.ToQuery();
  return request;
}

std::optional<FileFilter> FileSearch::MakeFileFilter(UserCredentials user, bool prunes) const {
  if (!filter_ || search_.invert) return std::nullopt;
  const auto needs_string = [](const std::string& text) {
    const auto pattern = LinePattern::Compile(text, /*ignore_case=*/false);
    return pattern.ok() && !(*pattern)->MayMatchWith({});
  };
  if (!needs_string(filter_->pattern) && std::ranges::none_of(filter_->also, needs_string))
    return std::nullopt;
  v1::ScanRequest request = MakeScanRequest(/*with_times=*/false, /*as_text=*/false);
  *request.mutable_search() = MakeSearchRequest(search_, *filter_);
  return FileFilter{std::move(user), std::move(request), load_, prunes};
}

absl::StatusOr<uint64_t> FileSearch::Run(File& file, uint64_t size, LineListener& listener) {
  if (size == 0) return 0;
  APPENDFS_ASSIGN_OR_RETURN(Buffer begin, ReadFirstBytes(file, size));
  const std::unique_ptr<Decompressor> decompressor = Decompressor::For(begin.view());
  if (!decompressor && IsBinary(begin.view())) listener.OnBinary();
  return RunRange(file, {0, size}, std::move(begin), decompressor.get(), listener);
}

absl::StatusOr<uint64_t> FileSearch::RunRange(File& file, ByteRange range, Buffer begin,
                                              Decompressor* decompressor, LineListener& listener) {
  LineJoiner joiner(search_, matcher(), listener);
  joiner.StartAt(range.begin);
  absl::Status damage;
  if (!UsesServers(file, range) || decompressor)
    APPENDFS_RETURN_IF_ERROR(
        SearchHere(file, range, std::move(begin), decompressor, joiner, damage));
  else
    APPENDFS_RETURN_IF_ERROR(SearchChunks(file, range, joiner));
  APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
  APPENDFS_RETURN_IF_ERROR(joiner.Finish());
  if (!damage.ok()) APPENDFS_RETURN_IF_ERROR(listener.OnDamage(damage));
  return search_.limit > 0 ? std::min(search_.limit, joiner.count()) : joiner.count();
}

absl::Status FileSearch::Continue(File& file, ByteRange range, LineJoiner& joiner) {
  if (UsesServers(file, range)) return SearchChunks(file, range, joiner);
  absl::Status no_damage;
  return SearchHere(file, range, Buffer(), /*decompressor=*/nullptr, joiner, no_damage);
}

bool FileSearch::UsesServers(const File& file, ByteRange range) const {
  const auto* const planned = dynamic_cast<const PlannedFile*>(&file);
  if (planned != nullptr && planned->HasSearched(range)) return true;
  // With context, a plan has fetched the text of a short range.
  const uint64_t max_read_bytes = search_.HasContext() ? kLocalReadBytes : max_read_bytes_;
  return filter_ && range.end - range.begin > max_read_bytes &&
         dynamic_cast<const BufferedFile*>(&file) == nullptr;
}

absl::Status FileSearch::SearchHere(File& file, ByteRange range, Buffer begin,
                                    Decompressor* decompressor, LineJoiner& joiner,
                                    absl::Status& damage) const {
  const auto is_over = [&] { return !InterruptionStatus().ok() || joiner.is_enough(); };
  absl::Status searched;
  // Only an error stops the decompressor in the middle of its input, which may expand a
  // thousandfold.
  const auto search = [&](std::string_view text) {
    searched = joiner.OnText(text);
    if (searched.ok()) searched = joiner.Flush();
    return searched.ok() && is_over() ? absl::CancelledError() : searched;
  };
  Buffer bytes = std::move(begin);
  for (uint64_t at = range.begin; at < range.end;) {
    if (bytes.empty()) {
      APPENDFS_ASSIGN_OR_RETURN(
          bytes, file.Read(FileOffset(at), std::min(kLocalReadBytes, range.end - at)));
      if (bytes.empty()) break;
    }
    const absl::Status decompressed =
        decompressor ? decompressor->Decompress(bytes.view(), search) : search(bytes.view());
    if (!searched.ok() || is_over()) return searched;
    if (HasReason(decompressed, v1::INPUT_OUTPUT)) {
      damage = decompressed;
      return absl::OkStatus();
    }
    APPENDFS_RETURN_IF_ERROR(decompressed);
    at += std::exchange(bytes, Buffer()).size();
  }
  if (decompressor) damage = decompressor->Finish();
  return absl::OkStatus();
}

absl::Status FileSearch::SearchAround(File& file, ByteRange range, LineJoiner& joiner) {
  LineSearch options = search_;
  options.lines_before = options.lines_after = options.limit = 0;
  options.positions = true;
  FileSearch plain(client_, std::move(options), patterns_, max_read_bytes_);
  plain.load_ = load_;
  ContextFeeder feeder(file, range, search_.lines_before, joiner);
  LineJoiner matches(plain.search_, matcher(), feeder);
  matches.StartAt(range.begin);
  const absl::Status searched = plain.SearchChunks(file, range, matches);
  if (joiner.is_enough() && absl::IsCancelled(searched)) return absl::OkStatus();
  APPENDFS_RETURN_IF_ERROR(searched);
  APPENDFS_RETURN_IF_ERROR(InterruptionStatus());
  return feeder.Finish(range.end - matches.begun().size(), matches.line_ends());
}

absl::Status FileSearch::SearchChunks(File& file, ByteRange range, LineJoiner& joiner) {
  if (search_.HasContext()) return SearchAround(file, range, joiner);
  PartJoiner parts(file, range.end, joiner);
  auto* const planned = dynamic_cast<PlannedFile*>(&file);
  while (range.begin < range.end && !joiner.is_enough() && InterruptionStatus().ok()) {
    if (const auto part = planned != nullptr ? planned->FindPart(range) : std::nullopt) {
      APPENDFS_RETURN_IF_ERROR(parts.OnPart(*part));
      APPENDFS_RETURN_IF_ERROR(joiner.Flush());
      range.begin += part->answer.searched();
      continue;
    }
    if (planned != nullptr) APPENDFS_RETURN_IF_ERROR(planned->Open().status());
    APPENDFS_ASSIGN_OR_RETURN(range.begin, SearchPage(file, range, parts, joiner));
  }
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> FileSearch::SearchPage(File& file, ByteRange range, PartJoiner& parts,
                                                LineJoiner& joiner) {
  APPENDFS_ASSIGN_OR_RETURN(const std::vector<v1::Chunk> chunks,
                            client_.ChunksAt(file.inode(), FileOffset(range.begin)));
  std::deque<ChunkSearch> searches;
  uint64_t known = range.begin;  // the searches so far cover the range up to this offset
  const auto add = [&](const v1::Chunk& chunk, uint64_t end) {
    if (end <= known) return;
    searches.emplace_back(client_, file, *load_, search_, *filter_, chunk, ByteRange{known, end});
    known = end;
  };
  for (size_t i = 0; i < chunks.size() && known < range.end && chunks[i].base_offset() <= known;
       ++i)
    add(chunks[i], EndOf(chunks[i], i + 1 < chunks.size() ? &chunks[i + 1] : nullptr, range.end));
  if (searches.empty()) {  // the chunk list has changed; read the rest
    v1::Chunk unknown;
    unknown.set_base_offset(known);
    add(unknown, range.end);
  }
  using Part = absl::StatusOr<SearchedPart>;
  const auto cancellation = std::make_shared<Interruption>();
  const auto cancel = [cancellation] {
    cancellation->Fire(MakeError(v1::INTERRUPTED, "the search was stopped"));
  };
  const OnInterruption cancel_on_interruption(cancel);
  OrderedJobs<Part> jobs(searches.size(), kThreads, [&](size_t number, auto give) {
    const InterruptionScope scope(cancellation.get());
    ChunkSearch& search = searches[number];
    for (bool goes_on = true; goes_on && !search.done();) {
      Part part = search.Next();
      goes_on = part.ok();
      goes_on = give(std::move(part)) && goes_on;
    }
  });
  // Cancel before the destructor of `jobs` waits for running searches, which may be stuck on an
  // unresponsive server.
  const absl::Cleanup cancel_at_end = cancel;
  while (!joiner.is_enough() && InterruptionStatus().ok()) {
    std::optional<Part> part = jobs.Next();
    if (!part) break;
    if (!part->ok()) return part->status();
    APPENDFS_RETURN_IF_ERROR(parts.OnPart(**part));
    APPENDFS_RETURN_IF_ERROR(joiner.Flush());
  }
  return known;
}

}  // namespace appendfs
