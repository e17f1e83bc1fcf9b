#include "common/security/join_token.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <sstream>
#include <string>

#include "common/os/file_system.h"
#include "common/os/small_input.h"
#include "common/security/secrets.h"
#include "common/str_cat.h"
#include "tests/common/temp_dir.h"

namespace appendfs {
namespace {

using testing::HasSubstr;
using testing::Not;

const std::string kHash(43, 'h');

TEST(JoinToken, Parse_WhatWasPrinted_IsTheSame) {
  const std::string secret = NewSecret();
  const std::string text = ToText({"m1:9400,m2:9400", kHash, secret});
  for (const std::string& given :
       {text, "APPENDFS_JOIN=" + text, "  " + text + "\r\n", "\xEF\xBB\xBF" + text + "\r"}) {
    const absl::StatusOr<JoinToken> line = ParseJoinToken(given);
    ASSERT_TRUE(line.ok()) << line.status();
    EXPECT_EQ(line->masters, "m1:9400,m2:9400");
    EXPECT_EQ(line->authority, kHash);
    EXPECT_EQ(line->secret, secret);
  }
}

TEST(JoinToken, Parse_MastersWithoutPorts_GetThem) {
  EXPECT_EQ(ParseJoinToken(StrCat("m1,[::1]:7/", kHash, "/s")).value().masters, "m1:9400,[::1]:7");
}

TEST(JoinToken, Parse_Damaged_IsRefusedWithoutTheSecret) {
  const std::string secret = "0verheard";
  for (const std::string& text :
       {std::string(), secret, StrCat(kHash, "/", secret), StrCat("m1:9400/", secret),
        StrCat("m1:9400//", secret), StrCat("m1:9400/", secret, "/", kHash),
        StrCat(secret, "/m1:9400/", kHash), StrCat("m1:9400/", kHash, "/"),
        StrCat("m1:9400/", kHash, "/", secret, "/"), StrCat("m1:x/", kHash, "/", secret),
        StrCat("m1:9400/", kHash, "/", secret, " m2")}) {
    const absl::Status status = ParseJoinToken(text).status();
    EXPECT_TRUE(HasReason(status, v1::INVALID)) << text;
    EXPECT_THAT(std::string(status.message()), HasSubstr("admin invite"));
    EXPECT_THAT(std::string(status.message()), Not(HasSubstr(secret)));
  }
}

TEST(JoinToken, From_LineOrFile_IsRead) {
  const TempDir dir;
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  const std::string text = StrCat("m1:9400/", kHash, "/s"), path = dir / "join";
  EXPECT_EQ(ToText(LoadJoinToken(*files, text).value().value()), text);
  for (const std::string& none : {std::string(), std::string("none"), path})
    EXPECT_EQ(LoadJoinToken(*files, none).value(), std::nullopt) << none;
  ASSERT_TRUE(ReplaceFile(*files, path, "\n").ok());
  EXPECT_EQ(LoadJoinToken(*files, path).value(), std::nullopt);
  ASSERT_TRUE(ReplaceFile(*files, path, StrCat("APPENDFS_JOIN=", text, "\n")).ok());
  EXPECT_EQ(ToText(LoadJoinToken(*files, path).value().value()), text);
  EXPECT_TRUE(HasReason(LoadJoinToken(*files, "m1").status(), v1::INVALID));
}

TEST(JoinToken, FileOrStream_WithByteOrderMarkAndCrlf_IsRead) {
  const TempDir dir;
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  const std::string text = StrCat("m1:9400/", kHash, "/s"), path = dir / "join";
  const std::string bytes = StrCat("\xEF\xBB\xBF", "APPENDFS_JOIN=", text, "\r\n");
  ASSERT_TRUE(ReplaceFile(*files, path, bytes).ok());
  EXPECT_EQ(ToText(LoadJoinToken(*files, path).value().value()), text);
  std::istringstream input(bytes);
  EXPECT_EQ(ToText(ParseJoinToken(ReadInput(input, "input", '\n').value()).value()), text);
}

TEST(JoinToken, FileOrStream_InUtf16_NamesTheCause) {
  const TempDir dir;
  const std::unique_ptr<FileSystem> files = MakePosixFileSystem();
  const std::string path = dir / "join";
  std::string bytes = "\xFF\xFE";
  for (const char c : StrCat("m1:9400/", kHash, "/s\r\n")) bytes += {c, '\0'};
  ASSERT_TRUE(ReplaceFile(*files, path, bytes).ok());
  std::istringstream input(bytes);
  for (const absl::Status& status :
       {LoadJoinToken(*files, path).status(), ReadInput(input, path, '\n').status()})
    EXPECT_THAT(std::string(status.message()), HasSubstr(path + ": has a NUL byte, as UTF-16"));
}

TEST(JoinToken, InvitedRole_IsReadFromThePrefixOfTheSecret) {
  for (const v1::Role role : {v1::ROLE_MASTER, v1::ROLE_SERVER, v1::ROLE_GUEST}) {
    const std::string text = StrCat("m1:9400/", kHash, "/", NewInvitationSecret(role));
    EXPECT_EQ(InvitedRole(ParseJoinToken(text).value()), role);
  }
  for (const std::string& secret :
       {NewSecret(), "master_" + NewSecret().substr(7), "x" + NewSecret(), "other_" + NewSecret()})
    EXPECT_EQ(InvitedRole({.secret = secret}), v1::ROLE_UNSPECIFIED) << secret;
}

TEST(Secrets, NewSecret_Two_Differ) {
  EXPECT_EQ(NewSecret().size(), 43u);
  EXPECT_NE(NewSecret(), NewSecret());
}

}  // namespace
}  // namespace appendfs
