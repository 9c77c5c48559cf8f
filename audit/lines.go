package audit

// AppendLines appends all that a log stores for a record: its own JSON, its copies, its cross-Region
// records and its subcalls. It adds the end of each in text to ends. If node is not empty, each names it.
func (r *Record) AppendLines(text []byte, ends []int, node string) ([]byte, []int) {
	endLine := func(line []byte) {
		if node != "" {
			line = append(appendMember(line[:len(line)-1], "kmsdNode", node), '}')
		}
		text, ends = line, append(ends, len(line))
	}
	endLine(r.AppendJSON(text))
	for _, c := range r.copies() {
		endLine(r.appendCopy(text, c))
	}
	for i := range r.elsewhere() {
		endLine(r.appendElsewhere(text, &r.Elsewhere[i]))
	}
	for _, sub := range r.Subcalls {
		text, ends = sub.AppendLines(text, ends, node)
	}
	return text, ends
}
