#include "fuse/inotify/watch_scanner.h"

#include <dirent.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <vector>

#include "common/str_cat.h"

namespace appendfs::fuse {
namespace {

// Bounds the memory if scans are blocked. The next full scan covers the threads beyond the limit.
constexpr size_t kMaxReaders = 4096;
// A program often adds its watch shortly after its last request, so one scan is not enough.
constexpr int kScansAfterActivity = 3;

// Returns the numeric names in a directory of /proc, or nothing if it cannot be read.
std::vector<int> ListNumbers(const std::string& path) {
  std::vector<int> numbers;
  DIR* const directory = opendir(path.c_str());
  if (directory == nullptr) return numbers;
  while (const dirent* entry = readdir(directory))
    if (entry->d_name[0] >= '0' && entry->d_name[0] <= '9')
      numbers.push_back(std::atoi(entry->d_name));
  closedir(directory);
  return numbers;
}

bool IsInotifyDescriptor(const std::string& link) {
  char target[32];
  const ssize_t size = readlink(link.c_str(), target, sizeof target);
  return size > 0 && std::string_view(target, size) == "anon_inode:inotify";
}

void AddWatch(Watches& watches, uint64_t inode, const Watch& watch) {
  Watch& merged = watches.try_emplace(inode, watch).first->second;
  merged.mask |= watch.mask;
  merged.since_ns = std::min(merged.since_ns, watch.since_ns);
}

Duration ThreadCpuTime() {
  timespec time = {};
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
  return std::chrono::seconds(time.tv_sec) + Duration(time.tv_nsec);
}

}  // namespace

std::optional<dev_t> ParseDeviceNumber(const std::string& text) {
  unsigned major_number = 0, minor_number = 0;
  if (std::sscanf(text.c_str(), "%u:%u", &major_number, &minor_number) != 2) return std::nullopt;
  return makedev(major_number, minor_number);
}

void WatchScanner::StartAt(uint64_t wall_ns) {
  last_scan_ns_ = wall_ns;
  for (auto& [pid, process] : processes_) process.scanned_ns = wall_ns;
}

bool WatchScanner::OnReader(pid_t thread) {
  absl::MutexLock lock(&mutex_);
  const bool is_first = readers_.empty();
  // The kernel reports thread 0 for a caller in another PID namespace.
  if (readers_.size() < kMaxReaders) readers_.insert(thread);
  return is_first;
}

pid_t WatchScanner::ProcessOf(pid_t thread) const {
  std::ifstream status(StrCat(proc_, "/", thread, "/status"));
  for (std::string line; std::getline(status, line);)
    if (line.starts_with("Tgid:")) return std::atoi(line.c_str() + 5);
  return 0;
}

void WatchScanner::ScanProcess(pid_t pid, dev_t device, Process& process) const {
  // fdinfo has the kernel's internal encoding of device numbers.
  const unsigned wanted_device = major(device) << 20 | minor(device);
  Watches watches;
  for (const int fd : ListNumbers(StrCat(proc_, "/", pid, "/fd"))) {
    if (!IsInotifyDescriptor(StrCat(proc_, "/", pid, "/fd/", fd))) continue;
    std::ifstream info(StrCat(proc_, "/", pid, "/fdinfo/", fd));
    for (std::string line; std::getline(info, line);) {
      uint64_t inode = 0;
      unsigned its_device = 0, mask = 0;
      if (std::sscanf(line.c_str(), "inotify wd:%*x ino:%" SCNx64 " sdev:%x mask:%x", &inode,
                      &its_device, &mask) != 3 ||
          its_device != wanted_device)
        continue;
      const auto old = process.watches.find(inode);
      AddWatch(watches, inode,
               {mask, old == process.watches.end() ? process.scanned_ns : old->second.since_ns});
    }
  }
  process.watches = std::move(watches);
}

Watches WatchScanner::Scan(dev_t device, uint64_t now_ns) {
  const Duration before = ThreadCpuTime();
  absl::flat_hash_set<pid_t> readers, active;
  {
    absl::MutexLock lock(&mutex_);
    readers.swap(readers_);
  }
  for (const pid_t thread : readers)
    active.insert(processes_.contains(thread) ? thread : ProcessOf(thread));
  if (scans_ == 0 && last_scan_ns_ == 0) last_scan_ns_ = now_ns;
  const bool is_full = scans_++ % kFullScanPeriod == 0;

  std::map<pid_t, Process> alive;
  Watches all;
  for (const pid_t pid : ListNumbers(proc_)) {
    const auto known = processes_.find(pid);
    Process& process = alive[pid] = known != processes_.end()
                                        ? std::move(known->second)
                                        : Process{last_scan_ns_, kScansAfterActivity};
    if (active.contains(pid)) process.scans_left = kScansAfterActivity;
    if (is_full || process.scans_left > 0 || !process.watches.empty()) {
      ScanProcess(pid, device, process);
      process.scanned_ns = now_ns;
      process.scans_left = std::max(process.scans_left - 1, 0);
    }
    for (const auto& [inode, watch] : process.watches) AddWatch(all, inode, watch);
  }
  processes_ = std::move(alive);
  if (!readers.empty() || !all.empty())
    quiet_from_ = scans_ + kScansAfterActivity + kFullScanPeriod;
  last_scan_ns_ = now_ns;
  last_cost_ = ThreadCpuTime() - before;
  return all;
}

pid_t WatchScanner::FirstWatcher() const {
  for (const auto& [pid, process] : processes_)
    if (!process.watches.empty()) return pid;
  return 0;
}

}  // namespace appendfs::fuse
