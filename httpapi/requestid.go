package httpapi

import "uuid"

// newRequestID makes a random UUID, version 4 (RFC 9562 §5.4), in lower case.
func newRequestID() string { return uuid.NewV4().String() }
