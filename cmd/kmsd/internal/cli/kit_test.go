package cli

import (
	"time"
)

// waitTimeout is the timeout for every wait in a test. A passing test never reaches it.
const waitTimeout = 60 * time.Second
