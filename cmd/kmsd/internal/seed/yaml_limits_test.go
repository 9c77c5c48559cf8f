package seed

import (
	"fmt"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/test/kit/sweep"
)

// fill returns a text of up to size bytes, and the number of its items. Each item has another name in place of "@".
func fill(size int, start, item, end string) (text string, items int) {
	var out strings.Builder
	out.WriteString(start)
	for ; ; items++ {
		next := strings.ReplaceAll(item, "@", strconv.FormatInt(int64(items), 36))
		if out.Len()+len(next)+len(end) > size {
			return out.String() + end, items
		}
		out.WriteString(next)
	}
}

// It is not parallel, because it measures the allocations of the process.
func TestWideFilesAreRefusedEarly(t *testing.T) {
	sweep.Long(t)
	const names, values = "this mapping has more than 4096 names", "too many values follow"
	for _, c := range []struct{ start, item, end, want string }{
		{"secrets:\n", "  s@: hunter2\n", "", "line 4098: " + names},
		{"keys:\n", "  k@:\n    alias: a\n", "", "line 8194: " + names},
		{`{"secrets": {`, `"s@": "hunter2", `, "}}", "line 1: " + names},
		{"keys: [", "a,", "]", "line 1: " + values},
		{"keys: [", "name,", "]", "line 1: " + values},
		{"keys: [", "{},", "]", "line 1: " + values},
		{"keys: {", "a@,", "}", "line 1: " + values},
		{"keys:\n", "-\n", "", "line 1: " + values},
		{"", "---\n", "", "line 1: " + values},
		{"users:\n- name: a\n  policy: {Action: [", "a,", "]}", "line 2: " + values},
	} {
		text, _ := fill(maxFileSize, c.start, c.item, c.end)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := parse([]byte(text), "123456789012", "us-east-1")
		runtime.ReadMemStats(&after)
		if err == nil || !strings.HasPrefix(err.Error(), c.want) || len(err.Error()) > 200 {
			t.Errorf("%.40q: got %.300v, want %s", text, err, c.want)
		}
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 64*maxFileSize {
			t.Errorf("%.40q: the refusal has allocated %d MiB", text, allocated>>20)
		}
	}
}

// The limits concern a mapping or an entry, so only the files with few tokens need the full size.
func TestWidestValidFilesAreRead(t *testing.T) {
	sweep.Long(t)
	t.Parallel()
	const small, policySize = 300 << 10, 32 << 10
	condition := `policy: {Statement: {Effect: Deny, Principal: "*", Action: "*", Resource: "*", Condition: {StringEquals: {%s}}}}`
	manyValues := fmt.Sprintf(condition, `"a:b": [`+strings.Repeat(`'',`, policySize/len(`"",`))+"]")
	manyNames, _ := fill(policySize, "", `"a@":"",`, "")
	tags, _ := fill(50*len("t0: a,"), "", "t@: a,", "")
	numbers := "[" + strings.Repeat("1,", 32000) + "1]"
	for name, c := range map[string]struct {
		size             int
		start, item, end string
	}{
		"entries":          {small, "secrets:\n", "- name: s@\n  value: v\n", ""},
		"JSON":             {small, `{"secrets":[`, `{"name":"s@","value":"v"},`, "]}"},
		"single pairs":     {small, "users: [", "name: u@,", "]"},
		"tags":             {small, "secrets:\n", "- {name: s@,value: v,tags: {" + tags + "}}\n", ""},
		"condition values": {small, "keys:\n", "- {alias: a@, " + manyValues + "}\n- {" + manyValues + ", alias: b@}\n", ""},
		"condition keys":   {small, "keys:\n", "- {alias: a@, " + fmt.Sprintf(condition, manyNames) + "}\n", ""},
		"comments":         {small, "users:\n", "- name: u@\n" + strings.Repeat("#\n", maxUnnamedTokens+1), ""},
		"text":             {maxFileSize, "secrets:\n", "- name: s@\n  value: '" + numbers + "'\n", ""},
		"blocks":           {small, "secrets:\n", "- name: s@\n  value: |\n" + strings.Repeat("    a: b\n", 8000), ""},
		"quoted names":     {small, "secrets:\n", "- name: s@\n  value: \"{" + strings.Repeat("a: b,\\t\t", 8000) + "}\"\n", ""},
	} {
		text, items := fill(c.size, c.start, c.item, c.end)
		file, err := parse([]byte(text), "123456789012", "us-east-1")
		if err != nil || items == 0 || len(slices.Concat(file.stages[:]...)) < items {
			t.Errorf("%s, with %d items: %v", name, items, err)
		}
	}
}

// A long value would look like a name if the text were cut just after one of its colons.
func TestValidFileIsReadWhereverItsBeginningEnds(t *testing.T) {
	t.Parallel()
	const arn = "arn:aws:iam::123456789012:root,"
	entries, _ := fill(70<<10, "parameters:\n", "- name: /p@\n  type: StringList\n  value: "+strings.Repeat(arn, 120)+"a\n", "")
	for shift := range len(arn) {
		if err := checkBeginnings(strings.Repeat("\n", shift) + entries); err != nil {
			t.Errorf("after %d blank lines: %v", shift, err)
		}
	}
}
