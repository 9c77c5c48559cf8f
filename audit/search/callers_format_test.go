package search

import "testing"

// Rows are parsed completely or not at all, and belong only to the resource with exactly their name.
func FuzzParseRows(f *testing.F) {
	const arn = "arn:aws:kms:r:a:key/k"
	resource := string(appendFields(nil, "a", arn))
	seed := newTable(0)
	seed.add(3, &Event{Seq: 1, Account: []byte("a"), Resources: []Resource{{ARN: []byte(arn)}}})
	valid := seed.rowsOf(resource)
	for size := range len(valid) + 1 {
		f.Add(valid[:size])
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		rows, err := parseRows(nil, encoded, resource)
		others, _ := parseRows(nil, encoded, resource+string(encoded))
		if (err != nil && len(rows) > 0) || len(others) > 0 {
			t.Errorf("got %d rows and %d of another resource, %v", len(rows), len(others), err)
		}
		for _, r := range rows {
			if g := parseGroup(r.group); len(g.Principal()) > len(r.group) {
				t.Errorf("got %+v", g)
			}
		}
	})
}
