#include "client/search/search_patterns.h"

#include <gtest/gtest.h>

#include <random>

#include "client/search/string_set_matcher.h"
#include "common/search/line_pattern.h"

namespace appendfs {
namespace {

using Strings = std::vector<std::string>;
constexpr PatternOptions kBasic{.dialect = Dialect::kBasic},
    kExtended{.dialect = Dialect::kExtended}, kPerl{.dialect = Dialect::kPerl},
    kFixed{.dialect = Dialect::kFixed};

// Also checks that all ways to match agree, and that a chunkserver would not hide the line.
bool Matches(const Strings& patterns, const PatternOptions& options, const std::string& line) {
  const absl::StatusOr<CompiledPatterns> compiled = CompilePatterns(patterns, options);
  EXPECT_TRUE(compiled.ok()) << compiled.status();
  if (!compiled.ok()) return false;
  const bool matches = compiled->matcher->Matches(line);
  bool is_found = false;
  compiled->matcher->FindLines(line + "\n", [&](std::string_view) { return is_found = true; });
  EXPECT_EQ(is_found, matches);
  const std::optional<ServerFilter> filter = compiled->matcher->server_filter();
  if (filter && (matches || filter->is_exact)) {
    const auto on_server = LinePattern::Compile(filter->pattern, false).value();
    EXPECT_EQ(on_server->Matches(line), matches) << filter->pattern;
  }
  return matches;
}

Strings MatchesIn(const LineMatcher& matcher, std::string_view line) {
  const std::vector<std::string_view> matches = matcher.FindMatches(line);
  return {matches.begin(), matches.end()};
}

Strings MatchesIn(const std::string& pattern, const PatternOptions& options,
                  std::string_view line) {
  return MatchesIn(*CompilePatterns({pattern}, options).value().matcher, line);
}

std::string WarningFor(const std::string& pattern, const PatternOptions& options) {
  return CompilePatterns({pattern}, options).value().warning;
}

struct Example {
  std::string pattern, matching, other;
};
void ExpectExamples(const PatternOptions& options, const std::vector<Example>& examples) {
  for (const Example& example : examples) {
    SCOPED_TRACE(example.pattern);
    EXPECT_TRUE(Matches({example.pattern}, options, example.matching));
    EXPECT_FALSE(Matches({example.pattern}, options, example.other));
  }
}

TEST(SearchPatternsTest, Compile_Several_AnyMatches) {
  EXPECT_TRUE(Matches({"^a", "b$"}, {}, "a1"));
  EXPECT_TRUE(Matches({"^a", "b$"}, {}, "1b"));
  EXPECT_FALSE(Matches({"^a", "b$"}, {}, "1ab2"));
  EXPECT_TRUE(Matches({"one\ntwo"}, {}, "two"));
  EXPECT_FALSE(Matches({"(?i)a", "b"}, {}, "B"));
  EXPECT_TRUE(Matches({"a", ""}, {}, "b"));
  EXPECT_FALSE(Matches({}, {}, ""));
}

TEST(SearchPatternsTest, Compile_Fixed_IsText) {
  ExpectExamples(kFixed, {{"a.b(c\\", "1a.b(c\\2", "1axb(c\\2"},
                          {std::string("a\0b", 3), std::string("a\0b", 3), "ab"}});
}

TEST(SearchPatternsTest, Compile_Basic_AsGrep) {
  ExpectExamples(kBasic, {{R"(5[0-9]\{2\}$)", "503", "53"},
                          {R"(\(GET\|PUT\) /)", "PUT /", "(GET|PUT) /"},
                          {"php?id=(7)+{1}", "php?id=(7)+{1}", "phid=7"},
                          {R"(^ab\+c\?$)", "abb", "a"},
                          {"*a^b$c", "*a^b$c", "a^b$c"},
                          {"^*", "*", "a"},
                          {R"(a$\|\(^b\))", "ba.", "ab"},
                          {R"([\n])", "\\", "a"},
                          {"[]a-][[.-.]][[=b=]]", "]-b", "b-b"}});
}

TEST(SearchPatternsTest, Compile_Extended_AsGrepAndRe2) {
  ExpectExamples(kExtended, {{R"(\<error\>)", "an error.", "errors"},
                             {R"(\<.r)", "ör", "für"},
                             {R"(-\>)"
                              "|^x",
                              "x", "-a"},
                             {R"(\büber)", "ein über", "darüber"},
                             {R"(r\b)", "wir", "rü"},
                             {R"(ü\Br)", "für", "ü r"},
                             {"^[[:alpha:]]+ \\w+$", "Größe кот", "Größe €"},
                             {"^a{,2}$", "aa", "aaa"},
                             {"a{x|b)", "b)", "b"},
                             {"^a**$", "aa", "ab"},
                             {"^a{1500,2600}$", std::string(2600, 'a'), std::string(2601, 'a')},
                             {"^a{1500,}", std::string(1500, 'a'), std::string(1499, 'a')},
                             {R"([/\])", "\\", "]"},
                             {R"((?i)err\d[\d.]\x41\p{Greek})", "ERR1.aλ", "errd.aλ"}});
}

TEST(SearchPatternsTest, Compile_Perl_HasAsciiClassesAndEscapes) {
  ExpectExamples(kPerl, {{R"(a\|b\<)", "a|b<", "a"},
                         {R"(r\b)", "rü", "ra"},
                         {R"(^\w+$)", "a_1", "ü"},
                         {"a{,2}", "a{,2}", "a"},
                         {R"(\Qa.\E+\101\t)", "a..A\t", "ab.A\t"},
                         {"(?P<name>a(?i)b|c)d", "Cd", "CD"},
                         {R"(^[^\PL[:^alpha:]]$)", "a", "1"},
                         {"^.$", "€", "ab"}});
}

TEST(SearchPatternsTest, Compile_InvalidUtf8InLine_CountsAsOneCharacterPerByte) {
  ExpectExamples({}, {{"for.*from", "for M\xfcller from", "for"},
                      {"for [^ ]* from", "for \xab\xe4 from", "for \xe4 a from"},
                      {"^M.ller$", "M\xfcller", "M\xfc\xfcller"},
                      {"^..$", "\xe2\x82", "é"},
                      {"^[^é]+$", "\xc3", "é"}});
  EXPECT_TRUE(Matches({"root"}, {.whole_word = true}, "\xabroot\xbb"));
}

TEST(SearchPatternsTest, Compile_Bytes_AsInTheCLocale) {
  ExpectExamples({.ignore_case = true, .bytes = true},
                 {{"^..$", "é", "a"}, {"\xc4x", "\xc4X", "\xe4x"}, {R"(^\pL$)", "é", "\xe9"}});
  for (const char* name : {"C", "POSIX", "de_DE.ISO-8859-1"}) EXPECT_TRUE(IsByteLocale(name));
  for (const char* name : {"C.UTF-8", "en_US.utf8", "en_IN"}) EXPECT_FALSE(IsByteLocale(name));
}

TEST(SearchPatternsTest, Compile_IgnoreCase_FoldsAllLanguages) {
  ExpectExamples({.ignore_case = true},
                 {{"Ошибка", "оШИБКА", "ошибки"}, {"ς", "Σ", "s"}, {"^[^ä]$", "ö", "Ä"}});
}

TEST(SearchPatternsTest, Compile_AlternativesThatBeginAlike_AllMatch) {
  EXPECT_TRUE(Matches({"level=e|level=[eE]"}, kExtended, "level=E"));
  EXPECT_TRUE(Matches({"a|(?i:a)"}, {}, "A"));
  EXPECT_TRUE(Matches({"\xdc"
                       "ber",
                       "\xdc"
                       "bel"},
                      kFixed,
                      "ein \xdc"
                      "bel"));
  EXPECT_TRUE(Matches({"^(über|übel)"}, {}, "übel"));
}

TEST(SearchPatternsTest, Compile_WholeWord_StandsAlone) {
  const PatternOptions options{.whole_word = true};
  EXPECT_TRUE(Matches({"50"}, options, "50"));
  EXPECT_TRUE(Matches({"50"}, options, "150 50ms 50,"));
  EXPECT_FALSE(Matches({"50"}, options, "150 50ms _50"));
  EXPECT_TRUE(Matches({"a|b"}, {.whole_line = true}, "b"));
  EXPECT_FALSE(Matches({"a|b"}, {.whole_line = true}, "ab"));
}

TEST(SearchPatternsTest, Compile_WholeWord_KnowsLettersOfAllLanguages) {
  const PatternOptions options{.whole_word = true};
  for (const char* line : {"für", "rü", "кr", "r٣", "Ⅳr"})
    EXPECT_FALSE(Matches({"r"}, options, line));
  for (const char* line : {"r", "für r", "«r»", "r²", "r–ü"})
    EXPECT_TRUE(Matches({"r"}, options, line));
  EXPECT_TRUE(Matches({"für"}, options, "nur für uns"));
}

TEST(SearchPatternsTest, Compile_CannotBeSearched_NamesTheCause) {
  const auto expect = [](const Strings& patterns, const PatternOptions& options,
                         const char* cause) {
    const absl::Status refused = CompilePatterns(patterns, options).status();
    EXPECT_TRUE(HasReason(refused, v1::INVALID)) << patterns[0];
    EXPECT_NE(std::string(refused.message()).find(cause), std::string::npos) << refused;
  };
  expect({"a)|(b", "c"}, {}, "unexpected )");
  expect({R"(\(a\)\1)"}, kBasic, "back-references");
  expect({R"((a)\12)"}, kExtended, "back-references");
  expect({R"((a)\g1)"}, kPerl, "back-references");
  expect({"(?<=a)b"}, kPerl, "lookbehind");
  expect({"a++"}, kPerl, "possessive");
  expect({"[:space:]"}, kExtended, "[[:space:]]");
  expect({"[a"}, kExtended, "missing ]");
  expect({"a\\"}, kBasic, "backslash");
  expect({"a{2,1}"}, kExtended, "minimum");
  expect({"(a{100}){100}"}, kExtended, "multiply");
  expect({std::string(50'000, '(')}, {}, "nested too deeply");
  expect({"a" + std::string(50'000, '*')}, kExtended, "nested too deeply");
}

TEST(SearchPatternsTest, CheckUnambiguous_OperatorOfOnlySomeDialects_IsRefused) {
  for (const char* pattern :
       {R"(5[0-9]\{2\})", R"(\(GET\))", "php?id", "unix(sshd)", "a|b", "a{2}", R"(a\|b)", R"(\<a)",
        R"(\d)", "a$b", "a^", "^*", R"([\.])", "[[=a=]]", "plain\na+"})
    EXPECT_TRUE(HasReason(CheckUnambiguous({"plain", pattern}), v1::INVALID)) << pattern;
  for (const char* pattern :
       {"", "^a.*b$", R"(1\.2\[\\)", "[]|(+]", "{\"a\":1}", "[[:alpha:]]", R"(\b\w)", "a$\n^b"})
    EXPECT_EQ(CheckUnambiguous({pattern}), absl::OkStatus()) << pattern;
}

TEST(SearchPatternsTest, Compile_DoubtfulInItsDialect_Warns) {
  for (const char* pattern : {R"([\.])", "a+?", "*a", R"(\y)"})
    EXPECT_NE(WarningFor(pattern, kExtended), "") << pattern;
  EXPECT_EQ(WarningFor(R"((a|b)+\d[\\].*?)", kExtended), "");
  EXPECT_NE(WarningFor(R"(\d)", kBasic).find("use -P"), std::string::npos);
}

TEST(SearchPatternsTest, ServerFilter_CommonPatterns_KeepTheFastPaths) {
  const auto filter = [](const std::string& pattern, const PatternOptions& options) {
    return CompilePatterns({pattern}, options).value().matcher->server_filter().value();
  };
  const auto needles = [&](const std::string& pattern, const PatternOptions& options) {
    return LinePattern::Compile(filter(pattern, options).pattern, false).value()->needles();
  };
  EXPECT_NE(LinePattern::Compile(filter("a.b-c d", kFixed).pattern, false).value()->literal(),
            nullptr);
  EXPECT_TRUE(filter("GET [^ ]* 5[0-9][0-9].*ms", {}).is_exact);
  EXPECT_EQ(needles("session.*lost", {.ignore_case = true}), Strings{"session"});
  EXPECT_EQ(needles(R"(\<error\>)", kExtended), Strings{"error"});
}

TEST(SearchPatternsTest, Compile_TooLargeForServers_IsSearchedByTheClient) {
  Strings patterns;
  for (int i = 0; i < 600; ++i) patterns.push_back(std::string(120, 'x') + std::to_string(i) + "$");
  EXPECT_FALSE(CompilePatterns(patterns, {}).value().matcher->server_filter());
  EXPECT_TRUE(Matches(patterns, {}, std::string(120, 'x') + "599"));
}

TEST(SearchPatternsTest, FindMatches_EachDialect_AsGrepPrintsThem) {
  EXPECT_EQ(MatchesIn("a|ab", kExtended, "ab a"), (Strings{"ab", "a"}));
  EXPECT_EQ(MatchesIn("a|ab", kPerl, "ab"), Strings{"a"});
  EXPECT_EQ(MatchesIn("<.*?>", kExtended, "<a><b>"), (Strings{"<a>", "<b>"}));
  EXPECT_EQ(MatchesIn("^a", {}, "aa"), Strings{"a"});
  EXPECT_EQ(MatchesIn("b*", {}, "äbbab"), (Strings{"bb", "b"}));
  EXPECT_EQ(MatchesIn("a.", {.whole_word = true}, "aü aüx ab"), (Strings{"aü", "ab"}));
  EXPECT_EQ(MatchesIn(R"(id=\K\S+)", kPerl, "id=7 id=ä"), (Strings{"7", "ä"}));
}

TEST(StringSetMatcherTest, Match_RandomStrings_AsTheRegularExpression) {
  for (uint32_t seed = 1; seed <= 300; ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    std::mt19937 random(seed);
    const auto text = [&](size_t length) {
      static const char* const kParts[] = {"a", "a", "b", "A", " ", "€", "語"};
      std::string all;
      while (length-- > 0) all += kParts[random() % 7];
      return all;
    };
    Strings strings(1 + random() % 12);
    const size_t shortest = 1 + random() % 8;
    for (std::string& string : strings) string = text(shortest + random() % 4);
    const PatternOptions options{Dialect::kFixed, random() % 2 == 0, random() % 3 == 0,
                                 random() % 5 == 0, random() % 2 == 0};
    const StringSetMatcher set(strings, options, /*max_table_entries=*/random() % 200);
    const auto regex = CompilePatterns(strings, options).value().matcher;
    std::string lines, expected, found;
    for (int i = 0; i < 20; ++i) {
      std::string line = text(random() % 10);
      while (random() % 2 == 0) line += strings[random() % strings.size()] + text(random() % 9);
      ASSERT_EQ(MatchesIn(set, line), MatchesIn(*regex, line)) << line;
      ASSERT_EQ(set.Matches(line), regex->Matches(line)) << line;
      lines += line + "\n";
      if (set.Matches(line)) expected += line + "\n";
    }
    set.FindLines(lines, [&](std::string_view line) { return !found.append(line).empty(); });
    ASSERT_EQ(found, expected);
  }
}

}  // namespace
}  // namespace appendfs
