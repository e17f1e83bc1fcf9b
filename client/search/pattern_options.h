#pragma once

namespace appendfs {

enum class Dialect {
  kBasic,     // grep -G
  kExtended,  // grep -E, and the syntax of RE2 in addition
  kPerl,      // grep -P, as far as RE2 can match it
  kFixed,     // grep -F
};

// How patterns are interpreted, as in grep(1).
struct PatternOptions {
  Dialect dialect = Dialect::kPerl;
  bool ignore_case = false;
  bool whole_word = false;  // no word character may be adjacent to the match
  bool whole_line = false;
  // Each byte is a character, as in the C locale. Otherwise the text is UTF-8, in which each
  // invalid byte counts as a character that belongs to no class.
  bool bytes = false;

  // Returns true if classes and word boundaries know the letters of all languages. In Perl they
  // know only ASCII.
  bool HasUnicodeClasses() const {
    return !bytes && (dialect == Dialect::kBasic || dialect == Dialect::kExtended);
  }
};

}  // namespace appendfs
