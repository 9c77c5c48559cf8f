package secretsapi

import "strings"

// reformat lays out valid JSON as AWS returns resource policies: each member on a line of its own
// with two spaces per enclosing object, spaces around the colon, and arrays without line breaks.
func reformat(text string) string {
	f := formatter{}
	for i := 0; i < len(text); i++ {
		if text[i] != '"' {
			f.write(text[i])
			continue
		}
		end := i + 1
		for ; text[end] != '"'; end++ {
			if text[end] == '\\' {
				end++
			}
		}
		f.write('"')
		f.out.WriteString(text[i+1 : end+1])
		i = end
	}
	return f.out.String()
}

type formatter struct {
	out strings.Builder
	// open holds the brackets that are not closed yet, and depth counts the braces among them.
	open  []byte
	depth int
	last  byte
}

// write adds a byte that is not inside a string.
func (f *formatter) write(c byte) {
	if c <= ' ' {
		return
	}
	switch c {
	case '}':
		f.depth--
		fallthrough
	case ']':
		f.open = f.open[:len(f.open)-1]
	}
	f.out.WriteString(f.spaceBefore(c))
	f.out.WriteByte(c)
	switch c {
	case '{':
		f.depth++
		fallthrough
	case '[':
		f.open = append(f.open, c)
	}
	f.last = c
}

func (f *formatter) spaceBefore(c byte) string {
	switch {
	case f.last == '{' && c == '}':
		return " "
	case f.last == '{', c == '}', f.last == ',' && f.open[len(f.open)-1] == '{':
		return "\n" + strings.Repeat("  ", f.depth)
	case f.last == '[', f.last == ',', f.last == ':', c == ':', c == ']':
		return " "
	}
	return ""
}
