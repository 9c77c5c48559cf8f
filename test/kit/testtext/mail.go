package testtext

import (
	"maps"
	"math/rand/v2"
	"mime/quotedprintable"
	"slices"
	"strings"
)

// notes stand beside secrets. Some have the words of a secret's prefix.
var notes = []string{
	"", "Ada's share, 2027-01-04: ", "Jörg's copy #2\n\n", "Here is my kmsd share 1 of set HZEH7H91:\n", "age secret key 1 of 2, 04.01.2027\n",
	"The age secret key is in the safe of the second floor\n", "share=",
}

// Mailed returns a secret as it could arrive by mail or from paper, with random changes that lose nothing.
// lookAlikes has pairs of a character and what a typist may take it for.
func Mailed(r *rand.Rand, secret string, lookAlikes ...string) []byte {
	pick := func(options ...string) string { return options[r.IntN(len(options))] }
	sometimes := func() bool { return r.IntN(3) == 0 }
	if sometimes() {
		secret = strings.NewReplacer(lookAlikes...).Replace(secret)
	}
	if sometimes() {
		secret = strings.ToLower(secret)
	}
	secret = strings.ReplaceAll(secret, "-", pick("-", "-", " ", " - ", "\u00a0", "\u2010", "\u2011", "\u2013", "\u2014", "\u2212"))
	if sometimes() {
		var lines []string
		for line := range slices.Chunk([]rune(secret), 30+r.IntN(50)) {
			lines = append(lines, string(line))
		}
		secret = strings.Join(lines, pick("\n", " \n", "\n\n"))
	}
	quote := pick("", "", `"`, "`", "\u201d")
	text := pick(notes...) + quote + secret + quote + pick("", " Regards, Ada", "\n\n-- \nAda, 4 January")
	text = strings.ReplaceAll("\n"+text, "\n", pick("\n", "\n> ", "\n>> "))[1:] + "\n"
	if sometimes() {
		var encoded strings.Builder
		w := quotedprintable.NewWriter(&encoded)
		_, _ = w.Write([]byte(text)) // a Builder never fails
		_ = w.Close()
		text = strings.ReplaceAll(encoded.String(), "\r", "")
	}
	encodings := Encodings(text)
	return encodings[pick(slices.Sorted(maps.Keys(encodings))...)]
}

// Mistyped replaces, drops or adds one letter or digit of a secret, from an offset on. It spares the
// last two, whose change may lose nothing.
func Mistyped(r *rand.Rand, secret string, from int) string {
	i := from + r.IntN(len(secret)-from-2)
	if secret[i] == '-' {
		i--
	}
	other := "X"
	if secret[i] == 'X' {
		other = "Y"
	}
	typos := []string{other, "", other + secret[i:i+1]}
	return secret[:i] + typos[r.IntN(len(typos))] + secret[i+1:]
}
