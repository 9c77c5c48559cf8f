package admin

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
