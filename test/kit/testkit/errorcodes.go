package testkit

import (
	"slices"
	"sync"
)

// seenCodes holds the error codes that calls in this test process have returned, by operation.
var seenCodes struct {
	sync.Mutex
	codes map[string][]string
}

func recordErrorCode(op string, a *Answer) {
	seenCodes.Lock()
	defer seenCodes.Unlock()
	if seenCodes.codes == nil {
		seenCodes.codes = map[string][]string{}
	}
	if a.Refusal != nil && !slices.Contains(seenCodes.codes[op], a.Refusal.Code) {
		seenCodes.codes[op] = append(seenCodes.codes[op], a.Refusal.Code)
	}
}

// Seen returns the error codes that this process's calls of the operation have returned so far,
// sorted.
func Seen(op string) []string {
	seenCodes.Lock()
	defer seenCodes.Unlock()
	return slices.Sorted(slices.Values(seenCodes.codes[op]))
}
