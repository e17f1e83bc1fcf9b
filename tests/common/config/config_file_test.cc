#include "common/config/config_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>

#include "common/config/option_values.h"
#include "common/str_cat.h"
#include "tests/common/temp_dir.h"

namespace appendfs {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class ConfigFileTest : public testing::Test {
 protected:
  ConfigFileTest() : app_("", "appendfs-test"), file_(std::make_shared<ConfigFile>(app_)) {
    app_.config_formatter(file_);
    app_.set_config("--config", path_);
    app_.add_option("--data-dir", data_dirs_)->delimiter(',');
    app_.add_option("--listen", listen_);
    app_.add_option("--domain", domain_);
    app_.add_option("--log-level", log_level_)->transform(AnyLogLevel());
    app_.add_flag("--verbose", verbose_);
  }

  // Parses `bytes` as the configuration file. Returns the error message, or "" on success.
  std::string Read(const std::string& bytes) {
    std::ofstream(path_, std::ios::binary) << bytes;
    try {
      app_.parse(std::vector<std::string>());
    } catch (const CLI::Error& error) {
      return error.what();
    }
    return "";
  }

  TempDir dir_;
  const std::string path_ = dir_ / "conf";
  std::vector<std::string> data_dirs_;
  std::string listen_, domain_, log_level_;
  bool verbose_ = false;
  CLI::App app_;
  std::shared_ptr<ConfigFile> file_;
};

TEST_F(ConfigFileTest, Values_BeginningWithAnIpv6Address_AreNotLists) {
  EXPECT_EQ(Read("listen = [2001:db8::1]:9400,[2001:db8::2]\ndomain = [::1]:9400/a/b\n"), "");
  EXPECT_EQ(listen_, "[2001:db8::1]:9400,[2001:db8::2]");
  EXPECT_EQ(domain_, "[::1]:9400/a/b");
}

TEST_F(ConfigFileTest, Values_AreWhatFollowsTheEqualsSign) {
  EXPECT_EQ(Read("# a comment\n"
                 "; another\n"
                 "listen = [::]:9400\n"
                 "domain = rack=r1,host=h7   # where it stands\n"
                 "data-dir = /srv/log disk#2\n"
                 "log-level = INFO\n"
                 "verbose\n"),
            "");
  EXPECT_EQ(listen_, "[::]:9400");
  EXPECT_EQ(domain_, "rack=r1,host=h7");
  EXPECT_THAT(data_dirs_, ElementsAre("/srv/log disk#2"));
  EXPECT_EQ(log_level_, "info");
  EXPECT_TRUE(verbose_);
}

TEST_F(ConfigFileTest, QuotesListsAndSections_TomlSyntaxIsAccepted) {
  EXPECT_EQ(Read("[default]\n"
                 "data-dir = [\"/a\", \"/b\",\n  \"/c\"]\n"
                 "listen = \"h:1\"\n"
                 "domain = 'host=h7'\n"
                 "verbose = true\n"),
            "");
  EXPECT_THAT(data_dirs_, ElementsAre("/a", "/b", "/c"));
  EXPECT_EQ(listen_, "h:1");
  EXPECT_EQ(domain_, "host=h7");
  EXPECT_TRUE(verbose_);
}

TEST_F(ConfigFileTest, SeveralDirectories_InEveryUsualForm) {
  for (const char* line : {"data-dir = /a,/b\n", "data-dir = [/a, /b]\n",
                           "data-dir = \"/a\", \"/b\"\n", "data-dir = /a\ndata-dir = /b\n"}) {
    data_dirs_.clear();
    EXPECT_EQ(Read(line), "") << line;
    EXPECT_THAT(data_dirs_, ElementsAre("/a", "/b")) << line;
  }
}

TEST_F(ConfigFileTest, ByteOrderMarkOrCrlf_IsRead) {
  for (const char* bytes : {"\xEF\xBB\xBFlisten = h:1\n", "# a comment\r\n\tlisten=h:1\r\n"}) {
    listen_.clear();
    EXPECT_EQ(Read(bytes), "") << bytes;
    EXPECT_EQ(listen_, "h:1") << bytes;
  }
}

TEST_F(ConfigFileTest, Utf16OrLoneCarriageReturn_NamesFileCauseAndRemedy) {
  std::string utf16;
  for (const char c : std::string("listen = h:1\r\n")) utf16 += {c, '\0'};
  for (const auto& [bytes, cause] : {std::pair(utf16, "NUL byte"),
                                     {"\xFF\xFE" + utf16, "UTF-16"},
                                     {"# a comment\rlisten=h:1\r", "carriage return"}})
    EXPECT_THAT(Read(bytes), testing::AllOf(HasSubstr(StrCat(path_, ": ")), HasSubstr(cause),
                                            HasSubstr("save it as UTF-8")));
}

TEST_F(ConfigFileTest, OtherSpellingOfAName_IsRefused) {
  for (const char* line : {"Data_Dir = /a", "APPENDFS_DATA_DIR=/a", "--data-dir=/a"})
    EXPECT_THAT(Read(line), HasSubstr("is not an option")) << line;
}

TEST_F(ConfigFileTest, AmbiguousValue_IsRefusedUnlessQuoted) {
  for (const char* line : {"data-dir = /a /b", "data-dir = \u201C/a\u201D", "data-dir =\u00A0/a"})
    EXPECT_THAT(Read(line), HasSubstr("several as [A, B]")) << line;
  EXPECT_EQ(Read("data-dir = \"/a /b\""), "");
  EXPECT_THAT(data_dirs_, ElementsAre("/a /b"));
  EXPECT_EQ(Read("data-dir = /a, /b"), "");
  EXPECT_THAT(data_dirs_, ElementsAre("/a", "/b"));
}

TEST_F(ConfigFileTest, ApostropheInAName_OpensNoQuotes) {
  EXPECT_EQ(Read("data-dir = /srv/o'brien   # her disk\nlisten=\"a # b\"\n"), "");
  EXPECT_THAT(data_dirs_, ElementsAre("/srv/o'brien"));
  EXPECT_EQ(listen_, "a # b");
}

TEST_F(ConfigFileTest, EmptyValue_SetsNothing) {
  listen_ = "usual";
  EXPECT_EQ(Read("listen =\n"), "");
  EXPECT_EQ(listen_, "usual");
}

TEST_F(ConfigFileTest, Mistakes_NameFileLineAndRemedy) {
  EXPECT_THAT(Read("\nlisen = h:1\n"), testing::AllOf(HasSubstr(StrCat(path_, ":2: ")),
                                                      HasSubstr("did you mean 'listen'?")));
  EXPECT_THAT(Read("listen h:1\n"), HasSubstr("write listen = VALUE"));
  EXPECT_THAT(Read("listen\n"), HasSubstr("needs a value"));
  EXPECT_THAT(Read("[servers]\nlisten = h:1\n"), HasSubstr(StrCat(path_, ":2: ")));
}

TEST_F(ConfigFileTest, LocationOf_IsTheLineThatSetIt) {
  EXPECT_EQ(Read("\n\nlisten = h:1\n"), "");
  EXPECT_EQ(file_->LocationOf("listen"), StrCat(path_, ":3"));
  EXPECT_EQ(file_->LocationOf("domain"), "");
}

}  // namespace
}  // namespace appendfs
