package envelope

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// The reasons for which a Policy refuses a message. They are wrapped with details.
var (
	ErrWrongContext  = errors.New("wrong encryption context")
	ErrKeyNotAllowed = errors.New("not encrypted under an allowed key")
)

// A RegionError means that a message's key is not in the configured Region.
type RegionError struct{ error }

// maxListed is the number of keys that an error describes.
const maxListed = 3

// abridge joins the first few items, which are about one key each, and counts the rest.
func abridge(items []string, separator string) string {
	if len(items) <= maxListed+1 {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s%sand %d more keys", strings.Join(items[:maxListed], separator), separator, len(items)-maxListed)
}

// keyFailures has the reason for each key that did not decrypt a file.
type keyFailures struct{ errs []error }

func (f *keyFailures) Unwrap() []error { return f.errs }

func (f *keyFailures) Error() string {
	var reasons []string
	for _, err := range f.errs {
		reasons = append(reasons, err.Error())
	}
	return abridge(slices.Compact(reasons), "\n")
}
