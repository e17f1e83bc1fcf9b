#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "common/config/option.h"

namespace CLI {
class App;
}

namespace appendfs {

class ConfigFile;

// Startup code shared by all AppendFS programs: flags, APPENDFS_* environment variables and a
// configuration file with the same option names; glog; --version; signal handling.
//
//   Program program("appendfs-master", "Serves the namespace ...");
//   program.Add("--data-dir", dir, "Where the namespace is stored").Required();
//   if (int code = program.Parse(argc, argv); code >= 0) return code;
//   program.ExitOnSignals();  // during startup
//   ...
//   program.WaitForStop();    // SIGTERM or SIGINT
//
// A tool, unlike a server, keeps the default signal handling, and by default logs only warnings and
// errors.
enum class ProgramKind { kServer, kTool };

class Program {
 public:
  Program(std::string name, std::string description, ProgramKind kind = ProgramKind::kServer);
  Program(const Program&) = delete;
  ~Program();

  // For a program with subcommands.
  CLI::App& app() { return *app_; }
  // Adds an option that can also be set by the environment variable APPENDFS_<NAME> and by the
  // configuration file key <name>. For "--data-dir" these are APPENDFS_DATA_DIR and data-dir.
  template <class T>
  Option Add(const std::string& flag, T& value, const std::string& help) {
    return AddValue(flag, &value, help, /*shows_default=*/true).Variable(EnvironmentName(flag));
  }
  Option AddFlag(const std::string& flag, bool& value, const std::string& help) {
    return AddSwitch(flag, value, help).Variable(EnvironmentName(flag));
  }
  // Like Add and AddFlag, but without a variable. A name without a dash is a positional argument.
  template <class T>
  Option AddArgument(const std::string& name, T& value, const std::string& help) {
    return AddValue(name, &value, help, /*shows_default=*/false);
  }
  Option AddSwitch(const std::string& flag, bool& value, const std::string& help);
  static std::string EnvironmentName(const std::string& flag);

  // Parses the options and sets up logging. For a server it also raises the soft limit on open
  // files to the hard limit, and blocks SIGTERM, SIGINT and SIGHUP in this thread, so call it
  // before starting any other thread. Returns -1 if the program should continue. Otherwise it
  // returns the exit code, and the message has already been printed.
  //
  // Precedence, highest first: flags, the environment, the configuration file, and
  // APPENDFS_DEFAULT_<NAME>, with which a systemd unit sets its defaults.
  int Parse(int argc, char** argv);
  int Parse(std::vector<std::string> arguments);  // `arguments` omits the program's name

  // Returns the log level that the user has set, or "".
  std::string chosen_log_level() const;

  // Sets a function that reports command-line errors, instead of the default line on standard
  // error.
  void SetUsageErrorHandler(std::function<void(const std::string&)> handler) {
    usage_error_handler_ = std::move(handler);
  }

  // Makes SIGTERM and SIGINT kill the process immediately, until WaitForStop is called. A server
  // calls this before startup or another long task. The work must tolerate being killed at any
  // point, as it must tolerate a power failure.
  void ExitOnSignals();
  // Notifies systemd that the program is ready, waits for SIGTERM or SIGINT, notifies systemd that
  // the program is stopping, and returns the signal number.
  int WaitForStop();
  // Makes a current or future call of WaitForStop return as if SIGTERM had arrived. Thread-safe.
  void Stop();

 private:
  using Value = std::variant<std::string*, std::vector<std::string>*, int*, uint32_t*, uint64_t*>;

  Option AddValue(const std::string& name, Value value, const std::string& help,
                  bool shows_default);
  void ApplyEnvironmentDefaults();
  void ApplySkippedVariables();
  void StartLogging();

  // The signal handling state. Shared with the thread that waits for signals, which is never
  // joined.
  struct Signals;

  const std::string name_;
  const ProgramKind kind_;
  const std::shared_ptr<Signals> signals_;
  const std::unique_ptr<CLI::App> app_;
  const std::shared_ptr<ConfigFile> file_;
  std::string log_dir_, log_level_;
  std::function<void(const std::string&)> usage_error_handler_;
};

// Prints "program: message" to stderr, and also to the log files if there are any.
void PrintError(const std::string& program, const std::string& message);

}  // namespace appendfs
