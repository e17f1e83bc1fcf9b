#pragma once

#include <CLI/CLI.hpp>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "common/config/config_file.h"

namespace appendfs {

// Startup code shared by all AppendFS programs: flags, APPENDFS_* environment variables and a
// configuration file with the same option names; glog; --version; signal handling.
//
//   Program program("appendfs-master", "Serves the namespace ...");
//   program.Add("--data-dir", dir, "Where the namespace is stored")->required();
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

  CLI::App& app() { return app_; }
  // Adds an option that can also be set by the environment variable APPENDFS_<NAME> and by the
  // configuration file key <name>. For "--data-dir" these are APPENDFS_DATA_DIR and data-dir.
  template <class T>
  CLI::Option* Add(const std::string& flag, T& value, const std::string& help) {
    return app_.add_option(flag, value, help)
        ->envname(EnvironmentName(flag))
        ->capture_default_str();
  }
  CLI::Option* AddFlag(const std::string& flag, bool& value, const std::string& help) {
    return app_.add_flag(flag, value, help)->envname(EnvironmentName(flag));
  }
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
  void ApplyEnvironmentDefaults();
  void ApplySkippedVariables();
  void StartLogging();

  // The signal handling state. Shared with the thread that waits for signals, which is never
  // joined.
  struct Signals;

  const std::string name_;
  const ProgramKind kind_;
  const std::shared_ptr<Signals> signals_;
  CLI::App app_;
  const std::shared_ptr<ConfigFile> file_;
  std::string log_dir_, log_level_;
  std::function<void(const std::string&)> usage_error_handler_;
};

// Prints "program: message" to stderr, and also to the log files if there are any.
void PrintError(const std::string& program, const std::string& message);

}  // namespace appendfs
