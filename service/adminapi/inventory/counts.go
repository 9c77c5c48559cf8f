package inventory

import (
	"encoding/json"
	"strings"
)

// counts describe a whole batch. Their JSON is part of a marker.
type counts struct {
	Examined   int              `json:"e"`
	Matches    int              `json:"m"`
	Unreadable [sourceCount]int `json:"u"`
}

func (c *counts) count(matches bool, denied [sourceCount]bool) {
	c.Examined++
	if matches {
		c.Matches++
	}
	for s, isDenied := range denied {
		if isDenied {
			c.Unreadable[s]++
		}
	}
}

// with appends counts to a position in the order of IDs. It still sorts between its key and the
// next, because IDs have one length. A node of f8cddcc2 thus continues at the same key.
func (p position) with(c counts) position {
	text, _ := json.Marshal(c) // the type can always be encoded
	p.text = p.id + string(text)
	return p
}

// counts reverses with.
func (p position) counts() (counts, bool) {
	var c counts
	if json.Unmarshal([]byte(strings.TrimPrefix(p.text, p.id)), &c) != nil {
		return counts{}, false
	}
	return c, true
}
