#include "common/config/program.h"

#include <glog/logging.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <CLI/CLI.hpp>
#include <chrono>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "absl/time/clock.h"
#include "common/version.h"
#include "tests/common/temp_dir.h"

namespace appendfs {
namespace {

using testing::HasSubstr;

// The result of running a program. Each one runs in a separate process, because logging and signal
// masks are process-wide.
struct RunResult {
  int code = -1;
  std::string output, errors;
};

std::string Slurp(const std::string& path) {
  std::ifstream in(path);
  return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
}

class ProgramTest : public testing::Test {
 protected:
  struct Values {
    std::string data_dir = "default";
    int count = 1;
    bool verbose = false;
    std::vector<std::string> names;
  };

  // Runs a program with these arguments. `body` returns its exit code.
  RunResult Run(std::vector<std::string> arguments,
                std::function<int(Program&, const Values&)> body,
                ProgramKind kind = ProgramKind::kServer) {
    const std::string output = dir_ / "out", errors = dir_ / "err";
    pid_t child = ::fork();
    if (child == 0) {
      if (!std::freopen(output.c_str(), "w", stdout) || !std::freopen(errors.c_str(), "w", stderr))
        ::_exit(99);
      Values values;
      Program program("appendfs-test", "Is tested", kind);
      program.Add("--data-dir", values.data_dir, "Where");
      program.Add("-c,--count", values.count, "How many");
      program.AddFlag("--verbose", values.verbose, "Say more");
      program.app().add_subcommand("list", "Names")->add_option("NAME", values.names, "Any");
      arguments.insert(arguments.begin(), "appendfs-test");
      std::vector<char*> argv;
      for (auto& argument : arguments) argv.push_back(argument.data());
      int code = program.Parse(static_cast<int>(argv.size()), argv.data());
      if (code < 0) code = body(program, values);
      std::fflush(nullptr);
      ::_exit(code);
    }
    int status = 0;
    ::waitpid(child, &status, 0);
    return {WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status), Slurp(output),
            Slurp(errors)};
  }

  std::string Config(const std::string& text) {
    std::ofstream(dir_ / "conf") << text;
    return dir_ / "conf";
  }

  ~ProgramTest() override {
    ::unsetenv("APPENDFS_DATA_DIR");
    ::unsetenv("APPENDFS_COUNT");
    ::unsetenv("APPENDFS_VERBOSE");
    ::unsetenv("APPENDFS_CONFIG");
  }

  TempDir dir_;
};

TEST(Program, EnvironmentName_OfAnyFlag) {
  EXPECT_EQ(Program::EnvironmentName("--data-dir"), "APPENDFS_DATA_DIR");
  EXPECT_EQ(Program::EnvironmentName("-c,--count"), "APPENDFS_COUNT");
  EXPECT_EQ(Program::EnvironmentName("master"), "APPENDFS_MASTER");
}

TEST_F(ProgramTest, NothingGiven_Defaults) {
  RunResult result = Run({}, [](Program&, const Values& values) {
    return values.data_dir == "default" && values.count == 1 && !values.verbose ? 0 : 1;
  });
  EXPECT_EQ(result.code, 0) << result.errors;
}

TEST_F(ProgramTest, Server_RaisesOpenFileLimitToTheHardLimit) {
  rlimit before = {};
  ASSERT_EQ(getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit few = {before.rlim_max / 2, before.rlim_max};
  ASSERT_EQ(setrlimit(RLIMIT_NOFILE, &few), 0);
  const auto is_raised = [](Program&, const Values&) {
    rlimit now = {};
    return getrlimit(RLIMIT_NOFILE, &now) == 0 && now.rlim_cur == now.rlim_max ? 0 : 1;
  };
  EXPECT_EQ(Run({}, is_raised).code, 0);
  EXPECT_EQ(Run({}, is_raised, ProgramKind::kTool).code, 1);
  setrlimit(RLIMIT_NOFILE, &before);
}

TEST_F(ProgramTest, Flag_Environment_Config_SameNames) {
  auto is_set = [](Program&, const Values& values) {
    return values.data_dir == "/d" && values.count == 5 && values.verbose ? 0 : 1;
  };
  EXPECT_EQ(Run({"--data-dir", "/d", "-c", "5", "--verbose"}, is_set).code, 0);
  EXPECT_EQ(
      Run({"--config", Config("data-dir = \"/d\"\ncount = 5\nverbose = true\n")}, is_set).code, 0);
  ::setenv("APPENDFS_DATA_DIR", "/d", 1);
  ::setenv("APPENDFS_COUNT", "5", 1);
  ::setenv("APPENDFS_VERBOSE", "true", 1);
  EXPECT_EQ(Run({}, is_set).code, 0);
}

TEST_F(ProgramTest, Precedence_FlagOverEnvironmentOverConfig) {
  const std::string config = Config("data-dir = \"config\"\ncount = 3\n");
  ::setenv("APPENDFS_DATA_DIR", "environment", 1);
  RunResult result = Run({"--config", config}, [](Program&, const Values& values) {
    return values.data_dir == "environment" && values.count == 3 ? 0 : 1;
  });
  EXPECT_EQ(result.code, 0) << result.errors;
  result = Run({"--config", config, "--data-dir", "flag"},
               [](Program&, const Values& values) { return values.data_dir == "flag" ? 0 : 1; });
  EXPECT_EQ(result.code, 0) << result.errors;
}

TEST_F(ProgramTest, ConfigFromEnvironment_IsRead) {
  ::setenv("APPENDFS_CONFIG", Config("count = 9\n").c_str(), 1);
  EXPECT_EQ(Run({}, [](Program&, const Values& values) { return values.count; }).code, 9);
}

TEST_F(ProgramTest, BadInput_OneLineAndCode2) {
  auto never = [](Program&, const Values&) { return 0; };
  const std::vector<std::vector<std::string>> bad = {{"--no-such"},
                                                     {"--count", "many"},
                                                     {"stray"},
                                                     {"--log-level", "loud"},
                                                     {"--config", dir_ / "missing"},
                                                     {"--config", Config("no-such = 1\n")}};
  for (const auto& arguments : bad) {
    RunResult result = Run(arguments, never);
    EXPECT_EQ(result.code, 2) << arguments.front();
    EXPECT_THAT(result.errors, testing::StartsWith("appendfs-test: "));
    EXPECT_EQ(std::count(result.errors.begin(), result.errors.end(), '\n'), 1) << result.errors;
  }
}

TEST_F(ProgramTest, ArgumentInBrackets_IsOneValue) {
  const std::vector<std::string> names = {"[a]", "[a,b]", "[]", "[", "a]"};
  std::vector<std::string> arguments = {"--data-dir", "[d]", "--log-level=info", "list"};
  arguments.insert(arguments.end(), names.begin(), names.end());
  RunResult result = Run(arguments, [&](Program&, const Values& values) {
    return values.data_dir == "[d]" && values.names == names ? 0 : 1;
  });
  EXPECT_EQ(result.code, 0) << result.errors;
}

TEST_F(ProgramTest, WrongArgumentInBrackets_IsNamedAsItWasTyped) {
  auto never = [](Program&, const Values&) { return 0; };
  for (const std::vector<std::string>& arguments : std::vector<std::vector<std::string>>{
           {"[a]"}, {"--count", "[a]"}, {"--count=[a]"}, {"--log-level", "[a]"}, {"--no-[a]"}}) {
    const RunResult result = Run(arguments, never);
    EXPECT_EQ(result.code, 2);
    EXPECT_THAT(result.errors, HasSubstr("[a]"));
    EXPECT_THAT(result.errors, testing::EndsWith("(see appendfs-test --help)\n"));
    EXPECT_EQ(result.errors.find('\0'), std::string::npos) << result.errors;
  }
}

TEST_F(ProgramTest, EmptyVariable_SetsNothing) {
  ::setenv("APPENDFS_DATA_DIR", "", 1);
  auto data_dir_is = [](const char* wanted) {
    return [wanted](Program&, const Values& values) { return values.data_dir == wanted ? 0 : 1; };
  };
  EXPECT_EQ(Run({}, data_dir_is("default")).code, 0);
  EXPECT_EQ(Run({"--config", Config("data-dir = /d\n")}, data_dir_is("/d")).code, 0);
}

TEST_F(ProgramTest, SystemdUnitDefault_HasTheLowestPrecedence) {
  ::setenv("APPENDFS_DEFAULT_DATA_DIR", "unit", 1);
  auto data_dir_is = [](const char* wanted) {
    return [wanted](Program&, const Values& values) { return values.data_dir == wanted ? 0 : 1; };
  };
  EXPECT_EQ(Run({}, data_dir_is("unit")).code, 0);
  EXPECT_EQ(Run({"--config", Config("data-dir = file\n")}, data_dir_is("file")).code, 0);
  ::setenv("APPENDFS_DATA_DIR", "environment", 1);
  EXPECT_EQ(Run({}, data_dir_is("environment")).code, 0);
  ::unsetenv("APPENDFS_DEFAULT_DATA_DIR");
}

// The master's unit creates a closed cluster with such a default.
TEST_F(ProgramTest, SystemdUnitDefault_AppliesToAFlag) {
  ::setenv("APPENDFS_DEFAULT_VERBOSE", "true", 1);
  auto verbose = [](Program&, const Values& values) { return values.verbose ? 7 : 8; };
  EXPECT_EQ(Run({}, verbose).code, 7);
  EXPECT_EQ(Run({"--config", Config("verbose = false\n")}, verbose).code, 8);
  EXPECT_EQ(Run({"--verbose=false"}, verbose).code, 8);
  ::unsetenv("APPENDFS_DEFAULT_VERBOSE");
}

TEST_F(ProgramTest, BadValue_SaysWhereItWasWritten) {
  auto never = [](Program&, const Values&) { return 0; };
  EXPECT_THAT(Run({"--config", Config("\ncount = many\n")}, never).errors, HasSubstr("conf:2: "));
  ::setenv("APPENDFS_COUNT", "many", 1);
  EXPECT_THAT(Run({}, never).errors, HasSubstr("APPENDFS_COUNT: "));
  ::unsetenv("APPENDFS_COUNT");
  EXPECT_THAT(Run({"--cuont", "3"}, never).errors, HasSubstr("did you mean '--count'?"));
}

TEST_F(ProgramTest, VariableThatAValidatorRejects_IsAnError) {
  auto succeed = [](Program&, const Values&) { return 0; };
  ::setenv("APPENDFS_LOG_LEVEL", "loud", 1);
  const RunResult refused = Run({}, succeed);
  EXPECT_EQ(refused.code, 2);
  EXPECT_THAT(refused.errors, HasSubstr("APPENDFS_LOG_LEVEL: "));
  EXPECT_EQ(Run({"--log-level", "info"}, succeed).code, 0);
  ::unsetenv("APPENDFS_LOG_LEVEL");
}

TEST_F(ProgramTest, HelpAndVersion_OnOutput_Code0) {
  auto never = [](Program&, const Values&) { return 1; };
  RunResult help = Run({"--help"}, never);
  EXPECT_EQ(help.code, 0);
  EXPECT_THAT(help.output, HasSubstr("--data-dir"));
  EXPECT_THAT(help.output, HasSubstr("APPENDFS_DATA_DIR"));
  RunResult version = Run({"--version"}, never);
  EXPECT_EQ(version.code, 0);
  EXPECT_EQ(version.output, std::string("appendfs-test ") + ProgramVersion() + "\n");
}

TEST_F(ProgramTest, WaitForStop_ReturnsTheSignal) {
  for (int signal : {SIGTERM, SIGINT}) {
    RunResult result = Run({}, [signal](Program& program, const Values&) {
      ::kill(::getpid(), SIGHUP);  // must be ignored
      ::kill(::getpid(), signal);
      return program.WaitForStop();
    });
    EXPECT_EQ(result.code, signal) << result.errors;
  }
}

TEST_F(ProgramTest, ExitOnSignals_UntilWaitForStop) {
  for (int signal : {SIGTERM, SIGINT}) {
    RunResult result = Run({}, [signal](Program& program, const Values&) {
      program.ExitOnSignals();
      ::kill(::getpid(), signal);
      absl::SleepFor(absl::Seconds(60));
      return 0;
    });
    EXPECT_EQ(result.code, 128 + signal) << result.errors;
  }
  RunResult result = Run({}, [](Program& program, const Values&) {
    program.ExitOnSignals();
    std::thread([&program] { program.Stop(); }).join();  // before WaitForStop is called
    return program.WaitForStop();
  });
  EXPECT_EQ(result.code, SIGTERM) << result.errors;
}

TEST_F(ProgramTest, Tool_DiesOfSignals) {
  RunResult result = Run(
      {},
      [](Program&, const Values&) {
        ::kill(::getpid(), SIGINT);
        return 0;
      },
      ProgramKind::kTool);
  EXPECT_EQ(result.code, 128 + SIGINT);
}

TEST_F(ProgramTest, LogDirCannotBeWritten_LogsToStandardErrorAndSaysWhy) {
  const std::string missing = dir_ / "missing";
  RunResult result = Run({"--log-dir", missing}, [](Program&, const Values&) {
    LOG(INFO) << "still heard";
    return 0;
  });
  EXPECT_EQ(result.code, 0);
  EXPECT_THAT(result.errors, HasSubstr(missing));
  EXPECT_THAT(result.errors, HasSubstr("No such file or directory"));
  EXPECT_THAT(result.errors, HasSubstr("still heard"));
}

TEST_F(ProgramTest, LogDir_FilesOlderThanAMonthAreRemoved) {
  const std::filesystem::path logs = dir_ / "logs";
  std::filesystem::create_directory(logs);
  const auto log = [&] {
    Run({"--log-dir", logs}, [](Program&, const Values&) {
      LOG(INFO) << "a line";
      return 0;
    });
    return logs / std::filesystem::read_symlink(logs / "appendfs-test.INFO");
  };
  const std::filesystem::path old = log(), recent = log();
  const auto now = std::filesystem::file_time_type::clock::now();
  std::filesystem::last_write_time(old, now - std::chrono::hours(24 * 31));
  std::filesystem::last_write_time(recent, now - std::chrono::hours(24 * 29));
  log();
  EXPECT_FALSE(std::filesystem::exists(old)) << old;
  EXPECT_TRUE(std::filesystem::exists(recent)) << recent;
}

TEST_F(ProgramTest, LogDir_KeepsEightFullFiles) {
  const auto make = [&](const std::string& name, int age_hours, uint64_t bytes = 64 << 20) {
    const std::filesystem::path path = dir_ / name;
    std::ofstream(path).close();
    std::filesystem::resize_file(path, bytes);
    std::filesystem::last_write_time(
        path, std::filesystem::file_time_type::clock::now() - std::chrono::hours(age_hours));
    return path;
  };
  char host[256] = {};
  ASSERT_EQ(gethostname(host, sizeof(host) - 1), 0);
  const std::string middle = ".user.log.INFO.20260101-000000.";
  const std::string prefix = "appendfs-test." + std::string(host) + middle;
  std::vector<std::filesystem::path> kept = {
      make(prefix + "20", 20, /*bytes=*/1), make(prefix + "21.gz", 20), make(prefix + "21.1", 20),
      make("appendfs-test.another-host" + middle + "23", 20), make("other-" + prefix + "22", 20)};
  for (int age = 1; age <= 8; ++age) kept.push_back(make(prefix + std::to_string(age), age));
  const std::filesystem::path ninth = make(prefix + "9", 9);
  Run({"--log-dir", dir_.path()}, [](Program&, const Values&) {
    LOG(INFO) << "a line";
    return 0;
  });
  EXPECT_FALSE(std::filesystem::exists(ninth));
  for (const std::filesystem::path& path : kept) EXPECT_TRUE(std::filesystem::exists(path)) << path;
}

TEST_F(ProgramTest, LogMessage_WithControls_IsOneEscapedLine) {
  const auto log = [](Program&, const Values&) {
    LOG(WARNING) << "file /a\x1b[2J\nforged";
    return 0;
  };
  const std::string line = "] file /a\\x1b[2J\\nforged\n";
  const std::string errors = Run({}, log).errors;
  EXPECT_THAT(errors, testing::EndsWith(line));
  EXPECT_EQ(errors.find('\n'), errors.size() - 1) << "it is written once";

  EXPECT_EQ(Run({"--log-dir", dir_.path()}, log).errors, "");
  const std::string file = dir_ / "appendfs-test.WARNING";
  EXPECT_THAT(Slurp(file), testing::EndsWith(line));
  EXPECT_EQ(std::filesystem::status(file).permissions() & std::filesystem::perms::others_all,
            std::filesystem::perms::none);
}

TEST_F(ProgramTest, PrintError_NamesTheProgram) {
  RunResult result = Run({"--log-dir", dir_.path()}, [](Program&, const Values&) {
    PrintError("appendfs-test", "it is broken");
    return 1;
  });
  EXPECT_EQ(result.errors, "appendfs-test: it is broken\n");
  EXPECT_THAT(Slurp(dir_ / "appendfs-test.ERROR"), HasSubstr("it is broken"));
}

}  // namespace
}  // namespace appendfs
