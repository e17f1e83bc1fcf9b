"""Generates logs and grep command lines from a seed, for comparisons with GNU grep."""

import random
import re

WORDS = [
    "error", "Error", "ERROR", "errors", "disk", "session", "level=e", "level=E", "GET", "503",
    "50", "10.0.0.1", "10a0b0c1", "index.php?id=7", "pam_unix(sshd:auth)", "c++", "a|b", "[x]",
    "{1}", "$HOME", "^", "*", "\\", "user_1", "Größe", "größe", "über", "Überlauf", "darüber",
    "café", "ошибка", "ОШИБКА", "語", "€", "«id»",
]
# Python's names for the bytes of Latin-1 text and of a truncated character.
INVALID_WORDS = ["M\udcfcller", "\udcdcberlauf", "\udcdcbertrag", "\udcabid\udcbb", "\udce2\udc82"]
CLASSES = [
    ".", ".", "[0-9]", "[a-f]", "[^ ]", "[^a-z]", "[eE]", "[äöü]", "[^ü]", "[]x-]", r"\w", r"\W",
    r"\s", r"\S", "[[:alpha:]]", "[[:digit:]]", "[[:upper:]]", "[[:lower:]]", "[^[:alnum:]]",
    "[[:punct:]]", "[[:space:]]",
]
OUTPUT_FLAGS: list[list[str]] = [
    [], [], ["-c"], ["-c"], ["-n"], ["-b"], ["-o"], ["-ob"], ["-on"], ["-l"], ["-L"], ["-q"],
    ["-A1"], ["-nB2"], ["-bC", "1"], ["-A0"], ["-C3", "-A1", "-h"], ["-oA1"], ["-m3"], ["-cm5"],
    ["-m2", "-nA3"],
]


def make_log(seed: int, size: int, invalid: bool) -> bytes:
    """Lines of the words that the patterns are made of. The last line has no newline."""
    choice = random.Random(seed)
    words = WORDS + (INVALID_WORDS if invalid else [])
    text = ""
    while len(text) < size:
        for word in choice.choices(words, k=choice.choice([0, 1, 1, 2, 5, 12])):
            text += choice.choice(["", " ", " ", " ", "\t", "-", "="]) + word
        text += "\n"
    return (text + "disk").encode(errors="surrogateescape")


class CaseGenerator:
    """Makes one command line. `dialect` is a flag such as -E, or empty for the default."""

    def __init__(self, seed: int) -> None:
        self._choice = random.Random(seed)
        self.dialect = self._choice.choice(["", "-G", "-G", "-E", "-E", "-E", "-P", "-F"])
        self.locale = self._choice.choice(["C", "C.UTF-8", "C.UTF-8"])
        # With PCRE2 10.42, the \S and \W of grep -P miss all non-ASCII characters.
        broken = [r"\S", r"\W"] if self.dialect == "-P" and self.locale != "C" else []
        self._classes = [one for one in CLASSES if one not in broken]
        self._words = WORDS + (INVALID_WORDS if self.locale == "C" else [])

    def arguments(self) -> list[str]:
        flags = [self.dialect] if self.dialect else []
        flags += self._choice.choice(OUTPUT_FLAGS)
        flags += [flag for flag in ("-i", "-v") if self._chance(0.2)]
        # The -w of grep -P knows only ASCII letters. With -o, grep 3.8 misjudges the borders of
        # some words after the first match in a line.
        has_words = self.dialect != "-P" and not any(flag.startswith("-o") for flag in flags)
        if self._chance(0.25):
            flags += self._choice.choice([["-x"]] + [["-w"]] * 3 * has_words)
        count = 1 if self.dialect == "-P" else self._choice.choice([1, 1, 1, 2, 3])
        patterns = [self._pattern() for _ in range(count)]
        if self.dialect == "-F" and self._chance(0.4):
            patterns.append("\n".join(f"disk {number}" for number in range(300)))
        return flags + [part for pattern in patterns for part in ("-e", pattern)]

    def _chance(self, probability: float) -> bool:
        return self._choice.random() < probability

    def _operator(self, text: str) -> str:
        return re.sub(r"[(){}|+?]", r"\\\g<0>", text) if self.dialect in ("", "-G") else text

    def _text(self) -> str:
        word = self._choice.choice(self._words)
        if self._chance(0.4):
            begin = self._choice.randrange(len(word))
            word = word[begin:begin + self._choice.randint(1, 5)]
        if self.dialect == "-F":
            return word
        special = r"[\\.*\[^$]" if self.dialect in ("", "-G") else r"[\\.*\[^$(){|+?]"
        return re.sub(special, r"\\\g<0>", word)

    def _group(self, depth: int) -> str:
        parts = [self._sequence(depth - 1) for _ in range(self._choice.randint(1, 3))]
        return self._operator("(") + self._operator("|").join(parts) + self._operator(")")

    def _repetition(self) -> str:
        counts = ["*", "*", "+", "?", "{2}", "{1,3}", "{2,}"] + ["{,2}"] * (self.dialect != "-P")
        return self._operator(self._choice.choice(counts))

    def _sequence(self, depth: int) -> str:
        """Never matches the empty string, for which grep's -w and -o have quirks."""
        parts = [self._text() if self._chance(0.8) else self._choice.choice(self._classes)]
        for _ in range(self._choice.choice([0, 0, 1, 1, 2])):
            is_group = depth > 0 and self._chance(0.3)
            part = self._group(depth) if is_group else self._choice.choice(self._classes)
            parts.append(part + (self._repetition() if self._chance(0.6) else ""))
        self._choice.shuffle(parts)
        return "".join(parts)

    def _pattern(self) -> str:
        if self.dialect == "-F":
            return self._text()
        pattern = self._group(1) if self._chance(0.25) else self._sequence(1)
        is_posix = self.dialect != "-P"
        if self._chance(0.35):
            pattern = self._choice.choice(["^", r"\b", r"\B"] + [r"\<"] * 2 * is_posix) + pattern
        if self._chance(0.35):
            pattern += self._choice.choice(["$", r"\b", r"\B"] + [r"\>"] * 2 * is_posix)
        return pattern
