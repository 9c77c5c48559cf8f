package kmsclient

import (
	"github.com/kmsd/kmsd/internal/text/lazyre"
)

// keyIdentifier matches what KMS accepts as a key: an ARN, an alias or a key ID.
var keyIdentifier = lazyre.New(`^(arn:|alias/|(?i:mrk-[0-9a-f]{32}|[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})$)`)

// KeyID returns the alias for a bare name such as "shop", and any other identifier as it is.
func KeyID(name string) string {
	if name == "" || keyIdentifier.MatchString(name) {
		return name
	}
	return "alias/" + name
}

// byName calls with the alias for a bare name. If there is none, it tries the name itself, because
// compatible services choose their own key IDs.
func byName[T any](name string, call func(key string) (T, error)) (T, error) {
	out, err := call(KeyID(name))
	if KeyID(name) != name && CauseOf(err) == KeyNotFound {
		if out, err := call(name); err == nil {
			return out, nil
		}
	}
	return out, err
}
