package secretsmanager

import (
	"slices"

	"github.com/kmsd/kmsd/wire"
)

// Operations returns all operations, sorted by name.
func Operations() []wire.Operation { return slices.Clone(operations) }
