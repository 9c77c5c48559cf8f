package admin

import (
	"github.com/kmsd/kmsd/wire"
)

// maxRotationFunctions bounds the setting rotation.functions.
const maxRotationFunctions = 100

// A RotationFunction maps the ARN of a function that rotates secrets to an HTTPS endpoint.
type RotationFunction struct {
	ARN string `json:"arn"`
	URL string `json:"url"`
	// Accounts may use the function.
	Accounts []string `json:"accounts"`
	// Roots holds the CAs of the endpoint's certificate, in PEM. The default is the system's CAs.
	Roots string `json:"roots,omitempty"`
	// Key signs the events. Responses omit it.
	Key string `json:"key,omitempty"`
}

// String returns the ARN, so that printing a function does not reveal its key.
func (v RotationFunction) String() string { return v.ARN }

// readRotationFunctions reads a list of at most maxRotationFunctions. It returns nil for null.
func readRotationFunctions(r *wire.Reader) (functions []RotationFunction, problem string) {
	if !r.Array() {
		return nil, ""
	}
	functions = []RotationFunction{}
	for n := 0; r.More(n); n++ {
		var f RotationFunction
		texts := map[string]*string{"arn": &f.ARN, "url": &f.URL, "roots": &f.Roots, "key": &f.Key}
		switch wrong := readTextsAndList(r, texts, "accounts", &f.Accounts); {
		case wrong != "":
			problem = wrong
		case len(functions) == maxRotationFunctions:
			problem = "Payload contains too many rotation functions"
		default:
			functions = append(functions, f)
		}
	}
	return functions, problem
}
