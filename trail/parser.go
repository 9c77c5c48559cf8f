package trail

import (
	"encoding/binary"
	"slices"
)

// A parser parses the lines of a log, with the same results as Event.Parse.
//
// Most records of a busy log have the layout of a recent one: they are as long, and differ only in
// the characters of IDs, names and numbers. The parser keeps recent lines with their Events, whose
// fields point into them. For a line with the same layout it overwrites the kept line, which takes
// a fraction of the time of parsing.
type parser struct {
	recent [64]*layout // by the length of their lines
	long   Event       // for the lines that are not kept
}

// maxKept is the length of the longest line that a parser keeps, in bytes.
const maxKept = 8 << 10

// A layout is a line that has been parsed.
type layout struct {
	line  []byte
	event Event // of line
	text  int   // the length of event.text after parsing
	// variable has, for each byte of line, the class of the bytes that can replace it, or 0. It is
	// empty until another line of this length appears.
	variable []byte
}

// parse returns the event of line number seq, which is valid until the next call or until line is
// reused. It returns nil for a line that is not a record.
func (p *parser) parse(line []byte, seq uint64) (e *Event) {
	if len(line) <= maxKept {
		e = p.layoutFor(line).parse(line)
	} else if p.long.Parse(line) == nil {
		e = &p.long
	}
	if e != nil {
		e.Seq = seq
	}
	return e
}

func (p *parser) layoutFor(line []byte) *layout {
	i := len(line) % len(p.recent)
	if p.recent[i] == nil {
		p.recent[i] = new(layout)
	}
	return p.recent[i]
}

func (l *layout) parse(line []byte) *Event {
	e, same := &l.event, l.matches(line)
	l.line = append(l.line[:0], line...)
	if same {
		e.Time, e.text = seconds(e.timeText), e.text[:l.text]
		return e
	}
	l.variable = l.variable[:0]
	if e.Parse(l.line) != nil {
		l.line = l.line[:0]
		return nil
	}
	l.text = len(e.text)
	return e
}

// matches reports whether a line has this layout.
func (l *layout) matches(line []byte) bool {
	if len(line) != len(l.line) || len(line) < chunk {
		return false
	}
	if len(l.variable) == 0 {
		l.findVariable()
	}
	old, last := l.line[:len(line)], len(line)-chunk
	for i := 0; i < last+chunk; i += chunk {
		at := min(i, last)
		a, b := (*[chunk]byte)(old[at:]), (*[chunk]byte)(line[at:])
		if low, high := word(a[:])^word(b[:]), word(a[8:])^word(b[8:]); low|high != 0 {
			variable := (*[chunk]byte)(l.variable[at:])
			if nonzero(low)&^fits(b[:8], variable[:8])|nonzero(high)&^fits(b[8:], variable[8:]) != 0 {
				return false
			}
		}
	}
	return true
}

// chunk is how many bytes are compared at a time: two words.
const chunk = 16

func word(b []byte) uint64 { return binary.LittleEndian.Uint64(b) }

// fits returns a word in which the high bit of each byte says whether that byte of text is of its
// class in variable.
func fits(text, variable []byte) uint64 {
	t := (*[8]byte)(text)
	classes := uint64(classOf[t[0]]) | uint64(classOf[t[1]])<<8 | uint64(classOf[t[2]])<<16 | uint64(classOf[t[3]])<<24 |
		uint64(classOf[t[4]])<<32 | uint64(classOf[t[5]])<<40 | uint64(classOf[t[6]])<<48 | uint64(classOf[t[7]])<<56
	return nonzero(classes & word(variable))
}

// nonzero returns a word in which the high bit of each byte says whether that byte of w is not 0.
func nonzero(w uint64) uint64 {
	const low = 0x7f7f7f7f7f7f7f7f
	return (w&low + low | w) &^ low
}

// The classes of bytes.
const (
	plainClass = 1 << iota // needs no unescaping in a string
	digitClass
)

var classOf = func() (classes [256]byte) {
	for c := range classes {
		if plain[c] {
			classes[c] = plainClass
		}
		if '0' <= c && c <= '9' {
			classes[c] |= digitClass
		}
	}
	return classes
}()

// findVariable marks the bytes whose replacement moves no field: the digits of numbers, and the
// characters of plain strings other than the names of members.
func (l *layout) findVariable() {
	l.variable = append(l.variable, make([]byte, len(l.line))...)
	for i := 0; i < len(l.line); i++ {
		if l.line[i] != '"' {
			l.variable[i] = classOf[l.line[i]] & digitClass
			continue
		}
		end := i + stringSize(l.line[i:]) // after the closing quote
		if end == i || end == len(l.line) {
			return
		}
		if endsValue(l.line[end]) && !slices.ContainsFunc(l.line[i+1:end-1], func(c byte) bool { return !plain[c] }) {
			for j := i + 1; j < end-1; j++ {
				l.variable[j] = plainClass
			}
		}
		i = end - 1
	}
}

func endsValue(c byte) bool { return c == ',' || c == '}' || c == ']' }
