package iam_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/test/kit/sweep"
)

// full fills a key policy up to its limit with what one item adds.
func full(before, item, after string) string {
	n := (iam.MaxKeyPolicy - len(before) - len(after) + 1) / (len(item) + 1)
	return before + strings.TrimSuffix(strings.Repeat(item+",", n), ",") + after
}

// largest are key policies at the limit that take much memory for their length.
func largest() map[string]string {
	const before, after = `{"Version":"2012-10-17","Statement":{"Effect":"Allow","Principal":"*","Action":"*","Resource":"*","Condition":{`, `]}}}}`
	numbered := func(format string) string {
		var items []string
		for i := range 1500 {
			items = append(items, fmt.Sprintf(format, i))
		}
		return before + `"StringEquals":{` + strings.Join(items, ",") + `}}}}`
	}
	return map[string]string{
		"runs of ?":   full(before+`"StringLike":{"aws:k":[`, `"*`+strings.Repeat("?", 6000)+`a"`, after),
		"? and text":  full(before+`"StringLike":{"aws:k":[`, `"*`+strings.Repeat("a?", 100)+`*"`, after),
		"short texts": full(before+`"StringEquals":{"aws:k":[`, `"ab"`, after),
		"variables":   full(before+`"StringEquals":{"aws:k":[`, `"${a:b}"`, after),
		"ARNs":        full(before+`"ArnLike":{"aws:k":[`, `"a:b:c:d:e:*"`, after),
		"numbers":     full(before+`"NumericEquals":{"aws:k":[`, `7`, after),
		"two digits":  full(before+`"NumericEquals":{"aws:k":[`, `77`, after),
		"addresses":   full(before+`"IpAddress":{"aws:k":[`, `"::"`, after),
		"dates":       full(before+`"DateEquals":{"aws:k":[`, `2026`, after),
		"keys":        numbered(`"aws:%d":1`),
		"actions":     full(`{"Statement":{"Effect":"Allow","Principal":"*","Resource":"*","Action":[`, `"a*b"`, `]}}`),
		"statements":  full(`{"Statement":[`, `{"Effect":"Deny","Principal":"*","Action":"*","Resource":"*"}`, `]}`),
	}
}

// A policy's reported size matches its real memory use, which is bounded by the length of its text.
// No other test runs in parallel with this one.
func TestSize(t *testing.T) {
	sweep.Long(t)
	for name, text := range largest() {
		const copies = 20
		kept := make([]*iam.Policy, copies)
		before := heap()
		for i := range kept {
			kept[i] = parse(t, text, iam.KeyPolicy)
		}
		took := (heap() - before) / copies
		if size := kept[0].Size(); took > size*5/4+1024 || size > 20*len(text) {
			t.Errorf("%s: %d bytes of text take %d and say %d", name, len(text), took, size)
		}
		t.Logf("%s: %d bytes of text take %d and say %d", name, len(text), took, kept[0].Size())
		runtime.KeepAlive(kept)
	}
}

func heap() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}
