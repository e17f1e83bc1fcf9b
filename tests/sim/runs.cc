#include "tests/sim/runs.h"

#include <fcntl.h>
#include <glog/logging.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cctype>
#include <chrono>
#include <cstdio>
#include <cstring>
#include <memory>

#include "absl/synchronization/mutex.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "master/raft/raw_raft_node.h"
#include "tests/sim/fixed_addresses.h"
#include "tests/sim/scenarios.h"
#include "tests/sim/simulation.h"

namespace appendfs::sim {
namespace {

constexpr rlim_t kCpuSecondsPerSeed = 60;
constexpr char kCheck[] = "check ";

// Writes the product's log lines into the simulator's trace.
class TraceSink final : public google::LogSink {
 public:
  void send(google::LogSeverity severity, const char*, const char* file, int line, const struct tm*,
            const char* message, size_t length) override {
    std::printf("            | %.*s\n", static_cast<int>(length), message);
    if (severity != google::GLOG_FATAL) return;
    std::printf("%s%s:%d: %.*s\n", kCheck, file, line, static_cast<int>(length), message);
    std::fflush(stdout);
  }
};

class Child {
 public:
  Child(uint64_t seed, const std::string& plant) : seed_(seed) {
    int ends[2];
    PCHECK(pipe2(ends, O_CLOEXEC) == 0);
    // Pad the arguments to a fixed length, so that addresses do not depend on the seed.
    char number[24];
    std::snprintf(number, sizeof(number), "%020llu", static_cast<unsigned long long>(seed));
    std::string name = plant;
    name.resize(40, ' ');
    pid_ = fork();
    if (pid_ == 0) {
      dup2(ends[1], 1);
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
      // It has the sanitizer's options and the Raft library's path (tools/dev/sanitizers.sh).
      char** const environment = environ;
#else
      dup2(open("/dev/null", O_WRONLY), 2);  // fatal errors are also printed on stdout
      const char* environment[] = {nullptr};
#endif
      const char* arguments[] = {"appendfs-sim", "--child", number, name.c_str(), nullptr};
      execve("/proc/self/exe", const_cast<char**>(arguments), const_cast<char**>(environment));
      _exit(127);
    }
    close(ends[1]);
    from_ = ends[0];
  }

  uint64_t seed() const { return seed_; }
  int fd() const { return from_; }

  // Reads the available output. Returns false at end of file.
  bool Read() {
    char part[65536];
    const ssize_t n = read(from_, part, sizeof(part));
    if (n > 0) output_.append(part, static_cast<size_t>(n));
    return n > 0 || (n < 0 && errno == EINTR);
  }

  Outcome Wait() {
    close(from_);
    int status = 0;
    waitpid(pid_, &status, 0);
    Outcome outcome;
    std::string check;
    for (size_t at = 0; at < output_.size();) {
      const size_t end = std::min(output_.find('\n', at), output_.size());
      std::string line = output_.substr(at, end - at);
      at = end + 1;
      unsigned long long count;
      int name = 0;
      if (std::sscanf(line.c_str(), "count %llu %n", &count, &name) == 1)
        outcome.counts[line.substr(static_cast<size_t>(name))] += count;
      else if (std::sscanf(line.c_str(), "recoveries %llu", &count) == 1)
        outcome.recoveries = count;
      else if (line.starts_with("failure "))
        outcome.failure = line.substr(8);
      else if (line.starts_with(kCheck))
        check = line.substr(sizeof(kCheck) - 1);
      else
        outcome.trace.push_back(std::move(line));
    }
    if (!outcome.failure.empty()) {
      outcome.end = Outcome::End::kViolated;
    } else if (!check.empty()) {
      outcome.end = Outcome::End::kViolated;
      outcome.failure = StrCat("the product's own invariant: ", check);
    } else if (WIFSIGNALED(status)) {
      outcome.end = Outcome::End::kCrashed;
      outcome.failure = WTERMSIG(status) == SIGXCPU ? "exceeded its CPU time limit"
                                                    : StrCat("killed by signal ", WTERMSIG(status));
    } else if (WEXITSTATUS(status) != 0) {
      outcome.end = Outcome::End::kCrashed;
      outcome.failure = StrCat("exited with status ", WEXITSTATUS(status));
    }
    return outcome;
  }

 private:
  const uint64_t seed_;
  pid_t pid_;
  int from_;
  std::string output_;
};

// Returns the part of `failure` that consists of `key` and a number, such as "chunk=17", or an
// empty string.
std::string FindKeyValue(const std::string& failure, const std::string& key) {
  const size_t at = failure.find(key);
  if (at == std::string::npos) return "";
  size_t end = at + key.size();
  while (end < failure.size() && std::isdigit(static_cast<unsigned char>(failure[end]))) ++end;
  return failure.substr(at, end - at);
}

bool Mentions(const std::string& line, const std::string& what) {
  if (what.empty()) return false;
  for (size_t at = line.find(what); at != std::string::npos; at = line.find(what, at + 1))
    if (at + what.size() >= line.size() ||
        !std::isdigit(static_cast<unsigned char>(line[at + what.size()])))
      return true;
  return false;
}

[[noreturn]] void RunAndExit(uint64_t seed) {
  auto simulation = std::make_unique<Simulation>(seed, true);
  const std::string failure = simulation->Run();
  for (const auto& [name, count] : simulation->counts())
    std::printf("count %llu %s\n", static_cast<unsigned long long>(count), name.c_str());
  if (!failure.empty())
    std::printf("recoveries %llu\nfailure %s\n",
                static_cast<unsigned long long>(simulation->RecoveriesBeforeFailure()),
                failure.c_str());
  std::fflush(stdout);
  // Skip the destructors, because the remaining objects have cyclic references.
  _exit(0);
}

}  // namespace

void RunChild(uint64_t seed, const std::string& plant) {
  const rlimit limit{kCpuSecondsPerSeed, kCpuSecondsPerSeed};
  setrlimit(RLIMIT_CPU, &limit);
  const rlimit no_core{0, 0};
  setrlimit(RLIMIT_CORE, &no_core);
  if (!FixAddresses()) std::printf("addresses are not fixed\n");
  google::InitGoogleLogging("appendfs-sim");
  for (int severity = 0; severity < google::NUM_SEVERITIES; ++severity)
    google::SetLogDestination(severity, "");
  FLAGS_stderrthreshold = google::FATAL;
  TraceSink sink;
  google::AddLogSink(&sink);
  // Deadlock detection would take a tenth of the run time, and the unit tests already check for
  // lock cycles.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  if (!plant.empty()) Plant(plant);
  if (HasReplicatedMasters(seed)) RawRaftNode::RunOnGoThread([seed] { RunAndExit(seed); });
  RunAndExit(seed);
}

void Summary::Add(const Summary& other) {
  seeds += other.seeds;
  violated.insert(violated.end(), other.violated.begin(), other.violated.end());
  crashed.insert(crashed.end(), other.crashed.begin(), other.crashed.end());
  for (const auto& [name, count] : other.counts) counts[name] += count;
}

Outcome RunSeed(uint64_t seed, const std::string& plant) {
  Child child(seed, plant);
  while (child.Read()) {
  }
  return child.Wait();
}

Summary RunSeeds(const Batch& batch) {
  const auto begun = std::chrono::steady_clock::now();
  auto in_time = [&] {
    const std::chrono::duration<double> passed = std::chrono::steady_clock::now() - begun;
    return passed.count() < batch.seconds;
  };
  Summary summary;
  std::vector<std::unique_ptr<Child>> running;
  uint64_t begun_seeds = 0, next = batch.from;
  // A build without the Raft library cannot run seeds with replicated masters.
  const bool has_raft = RawRaftNode::Check().ok();
  auto take = [&] {
    while ((batch.wanted && !batch.wanted(next)) || (!has_raft && HasReplicatedMasters(next)))
      ++next;
    ++begun_seeds;
    return next++;
  };
  while (true) {
    while (begun_seeds < batch.seeds && running.size() < batch.jobs &&
           summary.failed() < batch.stop_after && in_time())
      running.push_back(std::make_unique<Child>(take(), batch.plant));
    if (running.empty()) return summary;
    std::vector<pollfd> polls;
    for (const auto& child : running) polls.push_back({child->fd(), POLLIN, 0});
    poll(polls.data(), polls.size(), -1);
    for (size_t i = polls.size(); i-- > 0;) {
      if (polls[i].revents == 0 || running[i]->Read()) continue;
      const Outcome outcome = running[i]->Wait();
      ++summary.seeds;
      for (const auto& [name, count] : outcome.counts) summary.counts[name] += count;
      if (outcome.end != Outcome::End::kPassed)
        (outcome.end == Outcome::End::kViolated ? summary.violated : summary.crashed)
            .push_back({running[i]->seed(), outcome.failure, outcome.recoveries});
      running.erase(running.begin() + static_cast<std::ptrdiff_t>(i));
      if (batch.progress) batch.progress(summary);
    }
  }
}

void PrintTrace(const Outcome& outcome, bool all) {
  const std::string chunk = FindKeyValue(outcome.failure, "chunk="),
                    inode = FindKeyValue(outcome.failure, "inode=");
  std::vector<std::string> shown;
  for (const std::string& line : outcome.trace) {
    const bool product = line.starts_with("            |");
    // Lines about records are numerous, so show only those that mention the failure's chunk or
    // file.
    const bool record = line.find(": record ") != std::string::npos;
    const bool about = Mentions(line, chunk) || (chunk.empty() && Mentions(line, inode));
    const bool fault = !product && !record && line.find("chunk=") == std::string::npos;
    if (all || about || fault) shown.push_back(line);
  }
  constexpr size_t kMaxLines = 80;
  const size_t from = all || shown.size() <= kMaxLines ? 0 : shown.size() - kMaxLines;
  if (from > 0) std::printf("(%zu lines before; --trace shows all)\n", from);
  for (size_t i = from; i < shown.size(); ++i) std::printf("%s\n", shown[i].c_str());
}

void PrintCounts(const std::map<std::string, uint64_t>& counts) {
  for (const auto& [name, count] : counts)
    std::printf("%12llu %s\n", static_cast<unsigned long long>(count), name.c_str());
}

}  // namespace appendfs::sim
