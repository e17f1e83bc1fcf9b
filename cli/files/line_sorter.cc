#include "cli/files/line_sorter.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <ranges>
#include <tuple>
#include <utility>

#include "common/str_cat.h"

namespace appendfs::cli {
namespace {

// /tmp is often in memory, which these files are meant to spare.
std::string SortDirectory() {
  const char* const directory = std::getenv("TMPDIR");
  return directory != nullptr && *directory != '\0' ? directory : "/var/tmp";
}

absl::Status SortFileError() {
  const int error = errno;
  return MakeError(v1::INPUT_OUTPUT,
                   StrCat("cannot sort lines in a temporary file in ", SortDirectory(), ": ",
                          std::strerror(error), "; set TMPDIR to a directory with free space"));
}

}  // namespace

bool LineSorter::IsLater(const Item& a, const Item& b) {
  const Line::Header &first = a.line.header, &second = b.line.header;
  return std::tie(first.time.written_ms, first.input, first.number) >
         std::tie(second.time.written_ms, second.input, second.number);
}

absl::Status LineSorter::Push(Line line) {
  line.header.number = pushed_++;
  bytes_ += sizeof(Item) + line.bytes.size();
  heap_.push_back({std::move(line)});
  std::ranges::push_heap(heap_, IsLater);
  return bytes_ > max_bytes_ ? Spill() : absl::OkStatus();
}

absl::Status LineSorter::Pop() {
  std::ranges::pop_heap(heap_, IsLater);
  auto& [line, rest] = heap_.back();
  size_t size = 0;
  if (!rest) bytes_ -= sizeof(Item) + line.bytes.size();
  if (!rest || std::fread(&size, sizeof size, 1, rest.get()) != 1) {
    if (rest && std::ferror(rest.get())) return SortFileError();
    heap_.pop_back();
    return absl::OkStatus();
  }
  line.bytes.resize(size);
  if (std::fread(&line.header, sizeof line.header, 1, rest.get()) != 1 ||
      std::fread(line.bytes.data(), 1, size, rest.get()) != size)
    return SortFileError();
  std::ranges::push_heap(heap_, IsLater);
  return absl::OkStatus();
}

// The earliest line stays in memory, and stands for the file with the others.
absl::Status LineSorter::Spill() {
  std::string path = SortDirectory() + "/appendfs-merge-XXXXXX";
  const int fd = mkstemp(path.data());
  if (fd < 0) return SortFileError();
  unlink(path.c_str());
  std::unique_ptr<std::FILE, Close> file(fdopen(fd, "w+"));
  if (!file) return SortFileError();
  const auto in_memory =
      std::ranges::partition(heap_, [](const Item& item) { return !!item.rest; });
  std::ranges::sort(in_memory, [](const Item& a, const Item& b) { return IsLater(b, a); });
  for (const auto& [line, rest] : in_memory | std::views::drop(1)) {
    const size_t size = line.bytes.size();
    std::fwrite(&size, sizeof size, 1, file.get());
    std::fwrite(&line.header, sizeof line.header, 1, file.get());
    std::fwrite(line.bytes.data(), 1, size, file.get());
  }
  if (std::ferror(file.get()) || std::fseek(file.get(), 0, SEEK_SET) != 0) return SortFileError();
  in_memory.front().rest = std::move(file);
  heap_.erase(in_memory.begin() + 1, heap_.end());
  std::ranges::make_heap(heap_, IsLater);
  bytes_ = 0;
  return absl::OkStatus();
}

}  // namespace appendfs::cli
