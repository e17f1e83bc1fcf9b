#include "tests/bench/workloads.h"

#include <array>
#include <atomic>
#include <cstdio>
#include <fstream>
#include <mutex>
#include <numeric>
#include <thread>

#include "absl/cleanup/cleanup.h"
#include "tests/bench/lines.h"
#include "tests/bench/posix.h"

namespace appendfs::bench {
namespace {

constexpr int kAppend = O_WRONLY | O_CREAT | O_APPEND;
constexpr size_t kBlockBytes = 1 << 20;

// Reads a file back through the second mount.
void VerifyLines(const WorkloadDirs& dirs, const std::string& name, uint64_t lines) {
  std::ifstream file(dirs.other_view / name);
  uint64_t count = 0;
  for (std::string line; std::getline(file, line); ++count)
    if (line + '\n' != Line(count))
      throw std::runtime_error(name + ": line " + std::to_string(count) + " is wrong");
  if (count != lines)
    throw std::runtime_error(name + " has " + std::to_string(count) + " of " +
                             std::to_string(lines) + " lines");
}

std::vector<Result> Stream(const WorkloadDirs& dirs, const Scale& scale) {
  const uint64_t lines = scale.of(100'000);
  Descriptor file(dirs.directory / "log", kAppend);
  Meter meter(dirs.cpu);
  for (uint64_t i = 0; i < lines; ++i) {
    std::string line = Line(i);
    meter.Add(Timed([&] { file.Write(line); }));
  }
  file.Sync();
  dirs.await_drained();
  meter.Stop();
  VerifyLines(dirs, "log", lines);
  return {meter.Finish("append, 1 writer", lines * kLineBytes)};
}

std::vector<Result> SyncedLines(const WorkloadDirs& dirs, int writers, uint64_t lines_each) {
  std::vector<std::vector<double>> latencies(writers);
  Meter meter(dirs.cpu);
  OnThreads(writers, [&](int writer) {
    Descriptor file(dirs.directory / std::to_string(writer), kAppend);
    for (uint64_t i = 0; i < lines_each; ++i) {
      std::string line = Line(i);
      latencies[writer].push_back(Timed([&] {
        file.Write(line);
        file.Sync();
      }));
    }
  });
  dirs.await_drained();
  meter.Stop();
  for (int writer = 0; writer < writers; ++writer)
    VerifyLines(dirs, std::to_string(writer), lines_each);
  for (const auto& part : latencies) meter.Merge(part);
  return {meter.Finish(
      "append+fsync, " + std::to_string(writers) + " writer" + (writers > 1 ? "s" : ""),
      writers * lines_each * kLineBytes)};
}

std::vector<Result> FanIn(const WorkloadDirs& dirs, const Scale& scale) {
  const uint64_t rounds = scale.of(20);
  std::vector<Descriptor> files;
  for (int f = 0; f < 1000; ++f) files.emplace_back(dirs.directory / std::to_string(f), kAppend);
  Meter meter(dirs.cpu);
  for (uint64_t i = 0; i < rounds; ++i) {
    std::string line = Line(i);
    for (const Descriptor& file : files) meter.Add(Timed([&] { file.Write(line); }));
  }
  for (const Descriptor& file : files) file.Sync();
  dirs.await_drained();
  meter.Stop();
  for (size_t f = 0; f < files.size(); ++f) VerifyLines(dirs, std::to_string(f), rounds);
  return {meter.Finish("append to 1000 files, fsync", rounds * files.size() * kLineBytes)};
}

// Returns the word at `index` of block `number`. Cheap to compute, and unique.
uint64_t Word(uint64_t number, size_t index) {
  return (number * (kBlockBytes / 8) + index) * 0x9e3779b97f4a7c15ull;
}

std::vector<Result> Bulk(const WorkloadDirs& dirs, const Scale& scale) {
  const uint64_t blocks = scale.of(1024);
  std::vector<uint64_t> block(kBlockBytes / 8);
  auto bytes = [&block] {
    return std::string_view(reinterpret_cast<const char*>(block.data()), kBlockBytes);
  };
  std::vector<Result> results;
  {
    Descriptor file(dirs.directory / "bulk", O_WRONLY | O_CREAT);
    Meter meter(dirs.cpu);
    for (uint64_t b = 0; b < blocks; ++b) {
      for (size_t w = 0; w < block.size(); ++w) block[w] = Word(b, w);
      meter.Add(Timed([&] { file.Write(bytes()); }));
    }
    file.Sync();
    dirs.await_drained();
    results.push_back(meter.Finish("1 MiB writes, fsync", blocks * kBlockBytes));
  }
  ::sync();
  if (std::ofstream caches("/proc/sys/vm/drop_caches"); caches) caches << "3\n";
  const Descriptor file(dirs.directory / "bulk", O_RDONLY);
  const auto read = [&](const std::string& phase, uint64_t first) {
    Meter meter(dirs.cpu);
    for (uint64_t b = first; b < blocks; ++b) {
      meter.Add(Timed([&] {
        for (size_t have = 0; have < kBlockBytes;) {
          size_t got =
              file.ReadAt(b * kBlockBytes + have, reinterpret_cast<char*>(block.data()) + have,
                          kBlockBytes - have);
          if (got == 0) throw std::runtime_error("bulk file ends early");
          have += got;
        }
      }));
      for (size_t w : {size_t{0}, block.size() / 2, block.size() - 1})
        if (block[w] != Word(b, w)) throw std::runtime_error("bulk file has wrong content");
    }
    results.push_back(meter.Finish(phase, (blocks - first) * kBlockBytes));
  };
  read("1 MiB reads, cold", 0);
  read("1 MiB reads, cached", blocks / 2);
  return results;
}

std::vector<Result> MetadataOps(const WorkloadDirs& dirs, const Scale& scale) {
  const uint64_t count = scale.of(5000);
  auto path = [&](uint64_t i, const char* prefix) {
    return dirs.directory / std::to_string(i % 10) / (prefix + std::to_string(i));
  };
  // Hosts write to directories that an operator has made. A mount would know its own to be empty.
  for (int d = 0; d < 10; ++d)
    std::filesystem::create_directory(dirs.other_view / std::to_string(d));

  std::vector<Result> results;
  auto phase = [&](const std::string& name, auto&& operation) {
    Meter meter(dirs.cpu);
    for (uint64_t i = 0; i < count; ++i) meter.Add(Timed([&] { operation(i); }));
    dirs.await_drained();
    results.push_back(meter.Finish(name));
  };
  struct stat status;
  phase("create", [&](uint64_t i) { Descriptor(path(i, "a"), O_WRONLY | O_CREAT | O_EXCL); });
  phase("stat", [&](uint64_t i) {
    if (::stat(path(i, "a").c_str(), &status) != 0) Fail("stat " + path(i, "a").string());
  });
  phase("rename", [&](uint64_t i) {
    if (::rename(path(i, "a").c_str(), path(i, "b").c_str()) != 0)
      Fail("rename " + path(i, "a").string());
  });
  phase("unlink", [&](uint64_t i) {
    if (::unlink(path(i, "b").c_str()) != 0) Fail("unlink " + path(i, "b").string());
  });
  return results;
}

// Measures the time from the return of fsync on one mount until a poll on the other has read the
// line. A line that is read before fsync returns counts as 0.
std::vector<Result> Visibility(const WorkloadDirs& dirs, const Scale& scale) {
  const uint64_t lines = scale.of(500);
  Descriptor out(dirs.directory / "log", kAppend);
  Descriptor in(dirs.other_view / "log", O_RDONLY);
  std::vector<std::atomic<double>> synced(lines);
  std::vector<double> seen(lines);
  Meter meter(dirs.cpu);
  std::thread writer([&] {
    for (uint64_t i = 0; i < lines; ++i) {
      out.Write(Line(i));
      out.Sync();
      synced[i] = NowSeconds();
      // Paces the load; not a wait for a condition.
      std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
  });
  std::string failure;
  uint64_t wrong_reads = 0;
  std::array<char, kLineBytes> line;
  const double deadline = NowSeconds() + 60;
  for (uint64_t i = 0; i < lines && failure.empty();) {
    const bool is_whole = in.ReadAt(i * kLineBytes, line.data(), kLineBytes) == kLineBytes;
    const bool is_wrong = is_whole && std::string_view(line.data(), kLineBytes) != Line(i);
    wrong_reads += is_wrong;
    if (is_wrong && !dirs.rereads) {
      failure = "torn line";
    } else if (is_whole && !is_wrong) {
      seen[i++] = NowSeconds();
    } else if (NowSeconds() > deadline) {
      failure = "a synced line was not seen within a minute";
    } else {
      std::this_thread::sleep_for(std::chrono::microseconds(200));
    }
  }
  writer.join();
  if (!failure.empty()) throw std::runtime_error(failure);
  meter.Stop();
  for (uint64_t i = 0; i < lines; ++i) meter.Add(std::max(0.0, seen[i] - synced[i]));
  Result result = meter.Finish("fsync to seen on 2nd mount");
  if (wrong_reads > 0) result.remark = std::to_string(wrong_reads) + " reads returned wrong bytes";
  return {result};
}

// Measures fsync latency on one mount while the other writes as fast as it can.
std::vector<Result> FsyncDuringBulkWrites(const WorkloadDirs& dirs, const Scale& scale) {
  constexpr int kFloods = 4;
  constexpr uint64_t kWarmupBlocks = 32;  // per bulk writer, before measuring
  constexpr double kMaxSeconds = 15;
  const uint64_t lines = scale.of(400);
  Descriptor log(dirs.directory / "log", kAppend);
  auto fsyncs = [&](const std::string& name) {
    Meter meter(dirs.cpu);
    const double end = NowSeconds() + kMaxSeconds;
    for (uint64_t i = 0; i < lines && NowSeconds() < end; ++i)
      meter.Add(Timed([&] {
        log.Write(Line(i));
        log.Sync();
      }));
    return meter.Finish(name);
  };
  std::vector<Result> results = {fsyncs("fsync, undisturbed")};

  std::atomic<bool> stop = false;
  std::array<std::atomic<uint64_t>, kFloods> written{};
  std::exception_ptr failure;
  std::thread flood([&] {
    try {
      OnThreads(kFloods, [&](int writer) {
        Descriptor file(dirs.other_view / ("flood" + std::to_string(writer)), kAppend);
        const std::string block(kBlockBytes, static_cast<char>('a' + writer));
        for (; !stop; ++written[writer]) file.Write(block);
      });
    } catch (...) {
      failure = std::current_exception();
    }
  });
  auto total = [&] { return std::accumulate(written.begin(), written.end(), uint64_t{0}); };
  const double deadline = NowSeconds() + 60;
  while (total() < kFloods * kWarmupBlocks && NowSeconds() < deadline)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  const uint64_t before = total();
  Result beside = fsyncs("fsync beside a flood");
  const double megabytes = static_cast<double>((total() - before) * kBlockBytes) / 1e6;
  stop = true;
  flood.join();
  if (failure) std::rethrow_exception(failure);
  std::array<char, 120> remark;
  std::snprintf(remark.data(), remark.size(), "p50 %.1f x, p99 %.1f x undisturbed; flood %.0f MB/s",
                beside.p50_us / results[0].p50_us, beside.p99_us / results[0].p99_us,
                megabytes / beside.seconds);
  beside.remark = remark.data();
  results.push_back(std::move(beside));
  return results;
}

// Measures the latency of a synced line while the other mount appends to thousands of logs, for
// long enough to span several checkpoints, and then while it removes them.
std::vector<Result> FsyncDuringManyAppends(const WorkloadDirs& dirs, const Scale& scale) {
  constexpr uint64_t kRounds = 30;
  const std::string record = std::string(1999, 'x') + "\n";
  const std::filesystem::path crowd = dirs.other_view / "crowd";
  std::filesystem::create_directory(crowd);
  std::vector<Descriptor> files;
  for (uint64_t f = 0; f < scale.of(5000); ++f)
    files.emplace_back(crowd / std::to_string(f), kAppend);
  Descriptor log(dirs.directory / "log", kAppend);
  auto beside = [&](const std::string& name, auto&& work) {
    std::atomic<bool> done = false;
    Meter meter(dirs.cpu);
    OnThreads(2, [&](int thread) {
      if (thread == 0) {
        const absl::Cleanup end = [&] { done = true; };
        return work();
      }
      for (uint64_t i = 0; !done; ++i)
        meter.Add(Timed([&] {
          log.Write(Line(i));
          log.Sync();
        }));
    });
    Result result = meter.Finish(name);
    std::array<char, 40> remark;
    std::snprintf(remark.data(), remark.size(), "they take %.1f s", result.seconds);
    result.remark = remark.data();
    return result;
  };
  const auto grow = [&] {
    for (uint64_t round = 0; round < kRounds; ++round)
      for (const Descriptor& file : files) file.Write(record);
    for (const Descriptor& file : files) file.Sync();
  };
  std::vector<Result> results = {beside("fsync beside growing logs", grow)};
  files.clear();
  results.push_back(
      beside("fsync beside their removal", [&] { std::filesystem::remove_all(crowd); }));
  return results;
}

}  // namespace

const std::vector<Workload>& Workloads() {
  static const auto& workloads = *new std::vector<Workload>{
      {"stream", "one writer, 200-byte lines, one fsync at the end", Stream},
      {"fsync-1", "one writer, fsync after every 200-byte line",
       [](const WorkloadDirs& p, const Scale& s) { return SyncedLines(p, 1, s.of(2000)); }},
      {"fsync-16", "16 writers to a file each, fsync after every 200-byte line",
       [](const WorkloadDirs& p, const Scale& s) { return SyncedLines(p, 16, s.of(500)); }},
      {"fan-in", "one writer, 200-byte lines to 1000 files in turn, then fsync of all", FanIn},
      {"bulk", "1 GiB written and read back, and its second half read again", Bulk},
      {"names", "5000 files in 10 directories: create, stat, rename, unlink", MetadataOps},
      {"flood", "fsync after every 200-byte line while the second mount writes 4 large files",
       FsyncDuringBulkWrites},
      {"crowd", "the same while 5000 files get 60 KB each in turns, and while they are removed",
       FsyncDuringManyAppends},
      {"visibility", "how long until the second mount reads a synced line", Visibility},
  };
  return workloads;
}

}  // namespace appendfs::bench
