#include "common/util/address.h"

#include <gtest/gtest.h>

#include <utility>

#include "common/util/address_list.h"

namespace appendfs {
namespace {

TEST(Address, CommonSpellings_AreNormalized) {
  for (const auto& [text, address] :
       {std::pair("logs.example:9400", "logs.example:9400"),
        std::pair("logs.example", "logs.example:9400"),
        std::pair(" Logs.Example. ", "logs.example.:9400"),
        std::pair("127.0.0.1", "127.0.0.1:9400"), std::pair("127.0.0.1:7", "127.0.0.1:7"),
        std::pair("[::1]", "[::1]:9400"), std::pair("::1", "[::1]:9400"),
        std::pair("[::1]:7", "[::1]:7"), std::pair("fe80::1%eth0", "[fe80::1%eth0]:9400")}) {
    const auto read = ParseAddress(text, 9400);
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(*read, address) << text;
  }
}

TEST(Address, SavedWithoutItsFinalDot_IsTheSame) {
  EXPECT_TRUE(HaveCommonAddress({"a:1", "logs.example.:9400"}, {"logs.example:9400"}));
  EXPECT_FALSE(HaveCommonAddress({"logs.example.:9400"}, {"logs.example:9401", "logs:9400"}));
}

TEST(Address, ToListenOn_MayBeAny) {
  for (const auto& [text, address] :
       {std::pair("*", "*:9410"), std::pair(":7", ":7"), std::pair("*:0", "*:0"),
        std::pair("[::]:9400", "[::]:9400"), std::pair("0.0.0.0", "0.0.0.0:9410")}) {
    const auto read = ParseAddress(text, 9410, AddressUse::kListen);
    ASSERT_TRUE(read.ok()) << read.status();
    EXPECT_EQ(*read, address) << text;
  }
}

TEST(Address, Malformed_SaysWhatToWrite) {
  for (const auto& [text, why] :
       {std::pair("", "write HOST:PORT"), std::pair("http://logs:9401/", "URL"),
        std::pair("9400", "without a host"), std::pair(":9400", "no host"),
        std::pair("*", "no host"), std::pair("h:port", "'port' is not a port"),
        std::pair("h:", "is not a port"), std::pair("h:0", "port 0"),
        std::pair("h:70000", "not a port"), std::pair("[h]:1", "not an IPv6"),
        std::pair("a b", "not a host"), std::pair("h/dir", "not a host")}) {
    const absl::Status status = ParseAddress(text, 9400).status();
    ASSERT_TRUE(HasReason(status, v1::INVALID)) << text;
    EXPECT_NE(std::string(status.message()).find(why), std::string::npos) << status;
  }
}

// Each of these would change or become invalid when it is written into a list and parsed again.
TEST(Address, TwoTrailingDotsOrSeparatorsInAnInterface_AreInvalid) {
  using namespace std::string_view_literals;
  for (const std::string_view text :
       {"logs.."sv, "logs..:7"sv, "fe80::1%a,b"sv, "[fe80::1%a\nb]:7"sv, "fe80::1%a/b"sv,
        "fe80::1%a]"sv, "::1\0x"sv})
    EXPECT_TRUE(HasReason(ParseAddress(text, 9400).status(), v1::INVALID)) << text;
}

TEST(Address, SeveralSeparatedByCommas_AllGetTheirPort) {
  EXPECT_EQ(*ParseAddresses("a:1, b ,[::1],[::1]:7", 9400), "a:1,b:9400,[::1]:9400,[::1]:7");
  EXPECT_TRUE(HasReason(ParseAddresses("a,,b", 9400).status(), v1::INVALID));
}

TEST(JoinHostAndPort, V6_HasBrackets) {
  EXPECT_EQ(JoinHostAndPort("10.0.0.7", 9400), "10.0.0.7:9400");
  EXPECT_EQ(JoinHostAndPort("2001:db8::7", 9400), "[2001:db8::7]:9400");
}

}  // namespace
}  // namespace appendfs
