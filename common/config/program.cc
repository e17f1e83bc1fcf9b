#include "common/config/program.h"

#include <glog/logging.h>
#include <pthread.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <functional>
#include <iostream>
#include <memory>
#include <streambuf>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_replace.h"
#include "absl/synchronization/mutex.h"
#include "common/config/abseil_log.h"
#include "common/config/config_file.h"
#include "common/config/log_files.h"
#include "common/config/log_level.h"
#include "common/config/log_queue.h"
#include "common/config/option_values.h"
#include "common/config/usage.h"
#include "common/escape.h"
#include "common/os/standard_descriptors.h"
#include "common/os/systemd.h"
#include "common/os/unique_fd.h"
#include "common/planted.h"
#include "common/str_cat.h"
#include "common/version.h"

namespace appendfs {
namespace {

constexpr char kVariablePrefix[] = "APPENDFS_";
constexpr unsigned kLogDays = 30;

// The two places where all text output of a program passes EscapeControls, so that a new command
// or log line is safe without any care by its author. Program calls both.

// Escapes each write by itself and keeps no state. A character that is split over two writes is
// therefore escaped as invalid UTF-8, and cannot come together as a control on the terminal.
class EscapingStreamBuffer final : public std::streambuf {
 public:
  explicit EscapingStreamBuffer(std::streambuf* next) : next_(next) {}

 protected:
  std::streamsize xsputn(const char* bytes, std::streamsize count) override {
    const std::string text = EscapeControls({bytes, static_cast<size_t>(count)}, "\n\t");
    const auto length = static_cast<std::streamsize>(text.size());
    return next_->sputn(text.data(), length) == length ? count : 0;
  }
  int_type overflow(int_type byte) override {
    if (traits_type::eq_int_type(byte, traits_type::eof())) return traits_type::not_eof(byte);
    const char one = traits_type::to_char_type(byte);
    return xsputn(&one, 1) == 1 ? byte : traits_type::eof();
  }
  int sync() override { return next_->pubsync(); }

 private:
  std::streambuf* const next_;
};

// Does not use stdio, whose lock a blocked write would hold against exit(3).
void WriteToStandardError(std::string_view text) {
  while (!text.empty()) {
    const ssize_t written = Retry([&] { return write(STDERR_FILENO, text.data(), text.size()); });
    if (written <= 0) return;
    text.remove_prefix(static_cast<size_t>(written));
  }
}

#if __has_include(<glog/flags.h>)  // since glog 0.7
using LogTime = decltype(google::LogMessageTime().when());
#else
using LogTime = time_t;
#endif

class EscapingLogger final : public google::base::Logger {
 public:
  // `file` is glog's own logger, or null for no file. `limit_files` deletes excess files.
  EscapingLogger(google::base::Logger* file, bool to_stderr, std::function<void()> limit_files)
      : file_(file), to_stderr_(to_stderr), limit_files_(std::move(limit_files)) {}

  void Write(bool force_flush, LogTime timestamp, const char* message, size_t length) override {
    std::string_view text(message, length);
    if (text.ends_with('\n')) text.remove_suffix(1);
    // Before it aborts, glog writes an empty message in order to flush.
    std::string line = length == 0 ? "" : EscapeControls(text) + "\n";
    LogQueue::Post([this, force_flush, timestamp, line = std::move(line)] {
      if (file_ != nullptr) WriteToFile(force_flush, timestamp, line);
      if (to_stderr_) WriteToStandardError(line);
    });
    if (length == 0 && to_stderr_) LogQueue::Flush();
  }
  void Flush() override {
    if (file_ != nullptr) LogQueue::Post([this] { file_->Flush(); });
  }
  google::uint32 LogSize() override { return file_ != nullptr ? file_->LogSize() : 0; }

 private:
  void WriteToFile(bool force_flush, LogTime timestamp, const std::string& line) {
    file_->Write(force_flush, timestamp, line.data(), line.size());
    if ((unchecked_bytes_ += line.size()) < kMaxLogFileBytes / 16) return;
    unchecked_bytes_ = 0;
    limit_files_();
  }

  google::base::Logger* const file_;
  const bool to_stderr_;
  const std::function<void()> limit_files_;
  std::atomic<uint64_t> unchecked_bytes_ = kMaxLogFileBytes;  // the first message checks too
};

// Makes std::cout and std::cerr escape all controls except newline and tab, if they are connected
// to a terminal. Pipes and files get the bytes unchanged. Code that has to send raw bytes to a
// terminal (file contents, colours) writes to the descriptor.
void EscapeStreamsToTerminals() {
  // Never destroyed: the streams are flushed after static destructors have run.
  static auto* const out = new EscapingStreamBuffer(std::cout.rdbuf());
  static auto* const err = new EscapingStreamBuffer(std::cerr.rdbuf());
  if (isatty(STDOUT_FILENO) == 1) std::cout.rdbuf(out);
  if (isatty(STDERR_FILENO) == 1) std::cerr.rdbuf(err);
}

// Makes each log message a single line without control characters. This applies to files and pipes
// too, because logs are read on a terminal later. Messages go to the files in FLAGS_log_dir, or to
// standard error if that is empty. Call it once, before other threads log.
void EscapeLogMessages(const std::string& program) {
  // glog's built-in output to standard error bypasses the loggers, so turn it off.
  FLAGS_logtostderr = false;
  FLAGS_alsologtostderr = false;
  FLAGS_stderrthreshold = google::NUM_SEVERITIES;
  const bool to_files = !FLAGS_log_dir.empty();
  // glog passes a message to the logger of its severity and to those of all lower severities.
  const int to_stderr = to_files ? google::GLOG_FATAL : google::GLOG_INFO;
  for (const google::LogSeverity severity :
       {google::GLOG_INFO, google::GLOG_WARNING, google::GLOG_ERROR, google::GLOG_FATAL}) {
    google::base::Logger* const file = to_files ? google::base::GetLogger(severity) : nullptr;
    const auto limit_files =
        std::bind_front(RemoveExcessLogFiles, FLAGS_log_dir, program, severity);
    // SetLogger takes ownership of the new logger.
    google::base::SetLogger(severity, new EscapingLogger(file, severity == to_stderr, limit_files));
  }
}

sigset_t StopSignals() {
  sigset_t set;
  sigemptyset(&set);
  sigaddset(&set, SIGTERM);
  sigaddset(&set, SIGINT);
  return set;
}

// Raises the soft limit on open files to the hard limit. The default of 1024 exists for programs
// that call select(2); chunk files and connections would soon exhaust it.
void RaiseOpenFileLimit() {
  rlimit descriptors = {};
  if (getrlimit(RLIMIT_NOFILE, &descriptors) != 0) return;
  descriptors.rlim_cur = descriptors.rlim_max;
  setrlimit(RLIMIT_NOFILE, &descriptors);  // if setrlimit fails, the old limit stays
}

// Kills the process with the signal's default action, as if the signal had not been blocked.
void DieFromSignal(int signal_number) {
  LOG(INFO) << "terminated by signal " << signal_number;
  google::FlushLogFiles(google::INFO);
  std::signal(signal_number, SIG_DFL);
  sigset_t set = StopSignals();
  pthread_sigmask(SIG_UNBLOCK, &set, nullptr);
  std::raise(signal_number);
  // The kernel does not apply a default action to process 1, which a container's program is.
  std::_Exit(128 + signal_number);
}

}  // namespace

struct Program::Signals {
  absl::Mutex mutex;
  bool is_watched ABSL_GUARDED_BY(mutex) = false;
  bool is_ready ABSL_GUARDED_BY(mutex) = false;
  int stop ABSL_GUARDED_BY(mutex) = 0;  // the signal that requested the stop; 0 if none

  // Starts a thread that handles the first SIGTERM or SIGINT. Later signals are ignored.
  static void Watch(const std::shared_ptr<Signals>& signals) {
    {
      absl::MutexLock lock(&signals->mutex);
      if (std::exchange(signals->is_watched, true)) return;
    }
    std::thread([signals] {
      pthread_setname_np(pthread_self(), "signals");
      const sigset_t set = StopSignals();
      int signal_number = 0;
      while (sigwait(&set, &signal_number) != 0) {
      }
      absl::MutexLock lock(&signals->mutex);
      if (!signals->is_ready) DieFromSignal(signal_number);
      if (signals->stop == 0) signals->stop = signal_number;
    }).detach();
  }
};

Program::Program(std::string name, std::string description, ProgramKind kind)
    : name_(std::move(name)),
      kind_(kind),
      signals_(std::make_shared<Signals>()),
      app_(std::make_unique<CLI::App>(std::move(description), name_)),
      file_(std::make_shared<ConfigFile>(*app_)),
      log_level_(kind == ProgramKind::kServer ? "info" : "warning") {
  OccupyStandardDescriptors();
  EscapeStreamsToTerminals();
  app_->set_version_flag("--version", StrCat(name_, " ", ProgramVersion()));
  app_->config_formatter(file_);
  app_->allow_config_extras(CLI::config_extras_mode::error);
  // A configuration file that was named explicitly must exist. The default one is optional.
  const char* config_file = std::getenv("APPENDFS_CONFIG");
  app_->set_config("--config", config_file ? config_file : StrCat("/etc/appendfs/", name_, ".conf"),
                   "Configuration file with one NAME = VALUE option per line (Env:APPENDFS_CONFIG)",
                   config_file != nullptr);
  Add("--log-dir", log_dir_, "Directory for log files (default: standard error)");
  Add("--log-level", log_level_, "Minimum severity of logged messages");
  app_->get_option("--log-level")
      ->transform(AnyLogLevel())
      ->check(CLI::IsMember({"debug", "info", "warning", "error"}));
}

Program::~Program() = default;

Option Program::AddValue(const std::string& name, Value value, const std::string& help,
                         bool shows_default) {
  CLI::Option* const option =
      std::visit([&](auto* variable) { return app_->add_option(name, *variable, help); }, value);
  return Option(shows_default ? option->capture_default_str() : option);
}

Option Program::AddSwitch(const std::string& flag, bool& value, const std::string& help) {
  return Option(app_->add_flag(flag, value, help));
}

std::string Program::chosen_log_level() const {
  return app_->count("--log-level") > 0 ? log_level_ : "";
}

std::string Program::EnvironmentName(const std::string& flag) {
  std::string_view name = flag;
  if (size_t comma = name.rfind(','); comma != std::string_view::npos)
    name.remove_prefix(comma + 1);
  while (name.starts_with('-')) name.remove_prefix(1);
  std::string variable = StrCat(kVariablePrefix, absl::AsciiStrToUpper(ToAbsl(name)));
  std::replace(variable.begin(), variable.end(), '-', '_');
  return variable;
}

int Program::Parse(int argc, char** argv) {
  return Parse(std::vector<std::string>(argv + 1, argv + argc));
}

int Program::Parse(std::vector<std::string> arguments) {
  arguments = WithHelpAsFlag(*app_, std::move(arguments));
  try {
    ApplyEnvironmentDefaults();
    std::vector<std::string> values = WithoutLists(*app_, arguments);
    std::ranges::reverse(values);  // CLI11 expects the arguments in reverse order
    app_->parse(std::move(values));
    ApplySkippedVariables();
  } catch (const CLI::Success& success) {  // CLI11 throws Success for --help and --version
    return app_->exit(success);
  } catch (const CLI::Error& error) {
    const std::string why = ExplainUsage(*app_, error, *file_, arguments);
    if (usage_error_handler_)
      usage_error_handler_(why);
    else
      PrintError(name_, why);
    return 2;
  }
  const char* bug = kPlantedBuild ? std::getenv("APPENDFS_PLANT") : nullptr;
  if (bug && !Plant(bug)) {
    PrintError(name_, StrCat("APPENDFS_PLANT=", bug, ": no such bug; see common/planted.h"));
    return 2;
  }
  StartLogging();
  // Debian's Abseil detects lock cycles at run time, including on gRPC's locks, which adds a tenth
  // to the cost of an append. The sanitizer builds detect them anyway.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  if (kind_ == ProgramKind::kServer) {
    sigset_t blocked = StopSignals();
    sigaddset(&blocked, SIGHUP);
    pthread_sigmask(SIG_BLOCK, &blocked, nullptr);
    std::signal(SIGPIPE, SIG_IGN);
    RaiseOpenFileLimit();
  }
  return -1;
}

void Program::ApplyEnvironmentDefaults() {
  for (CLI::Option* option : app_->get_options()) {
    if (option->get_envname().empty()) continue;
    const std::string variable = absl::StrReplaceAll(
        option->get_envname(), {{kVariablePrefix, StrCat(kVariablePrefix, "DEFAULT_")}});
    const char* const value = std::getenv(variable.c_str());
    // Unless asked to, CLI11 2.4 does not store the default of a flag in the flag's variable.
    if (value != nullptr && *value != '\0')
      option->required(false)->run_callback_for_default()->default_val(std::string(value));
  }
}

// CLI11 2.4 silently skips a variable that an option's validator rejects. That would hide a wrong
// value, and drop a correct list, which it validates before splitting it.
void Program::ApplySkippedVariables() {
  for (CLI::Option* option : app_->get_options()) {
    if (option->get_envname().empty() || option->count() > 0) continue;
    const char* const value = std::getenv(option->get_envname().c_str());
    if (value != nullptr && *value != '\0') option->add_result(std::string(value))->run_callback();
  }
}

void Program::StartLogging() {
  // glog silently drops messages that it cannot write to a file, so check the directory first.
  const int log_dir_error =
      !log_dir_.empty() && access(log_dir_.c_str(), W_OK | X_OK) != 0 ? errno : 0;
  if (log_dir_.empty() || log_dir_error != 0) {
    FLAGS_log_dir.clear();
  } else {
    // glog 0.6 removes old log files only if the path ends with exactly one slash.
    FLAGS_log_dir = log_dir_.substr(0, log_dir_.find_last_not_of('/') + 1) + "/";
    FLAGS_logfile_mode = 0640;  // log messages contain file names
    // Remove old log files, because every start of the program creates new ones.
    google::EnableLogCleaner(kLogDays);
    FLAGS_max_log_size = kMaxLogFileBytes >> 20;
  }
  SetLogLevel(static_cast<int>(std::ranges::find(kLogLevels, log_level_) - kLogLevels.begin()));
  google::InitGoogleLogging(name_.c_str());
  EscapeLogMessages(name_);
  RedirectAbseilLog();
  google::InstallFailureSignalHandler();
  std::signal(SIGTERM, SIG_DFL);  // glog would report SIGTERM as a crash
  if (log_dir_error != 0)
    LOG(WARNING) << "cannot write log files in " << log_dir_
                 << ", logging to standard error instead: " << std::strerror(log_dir_error)
                 << " (choose a directory that this user can write to; under systemd, also set "
                    "LogsDirectory= or ReadWritePaths=)";
}

void Program::ExitOnSignals() { Signals::Watch(signals_); }

int Program::WaitForStop() {
  {
    absl::MutexLock lock(&signals_->mutex);
    signals_->is_ready = true;
  }
  Signals::Watch(signals_);
  NotifySystemd("READY=1");
  int signal_number = 0;
  {
    absl::MutexLock lock(&signals_->mutex);
    signals_->mutex.Await(absl::Condition(
        +[](int* stop) { return *stop != 0; }, &signals_->stop));
    signal_number = signals_->stop;
  }
  NotifySystemd("STOPPING=1");
  return signal_number;
}

void Program::Stop() {
  absl::MutexLock lock(&signals_->mutex);
  if (signals_->stop == 0) signals_->stop = SIGTERM;
}

void PrintError(const std::string& program, const std::string& message) {
  LogQueue::Post([line = StrCat(program, ": ", EscapeControls(message), "\n")] {
    WriteToStandardError(line);
  });
  if (google::IsGoogleLoggingInitialized() && !FLAGS_log_dir.empty()) LOG(ERROR) << message;
}

}  // namespace appendfs
