package safetext

import (
	"regexp"
	"strings"
)

// plainWord matches a word that needs no quotes. zsh replaces one that begins with "=" by the path of a program.
var plainWord = regexp.MustCompile(`^[\w@%+:,./-][\w@%+=:,./-]*$`)

// ShellWord quotes a word for a POSIX shell.
func ShellWord(word string) string {
	if plainWord.MatchString(word) {
		return word
	}
	return ShellQuote(word)
}

// ShellQuote is ShellWord, but also quotes a word that does not need it.
func ShellQuote(word string) string {
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// OpensQuote reports whether a part of a command has an unpaired quote, given that ShellQuote has quoted its words.
func OpensQuote(text string) bool {
	const apostrophe = `'\''`
	return strings.Count(strings.ReplaceAll(text, apostrophe, ""), "'")%2 == 1
}
