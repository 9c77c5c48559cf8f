package main

import (
	"github.com/kmsd/kmsd/cmd/kmsd/internal/admincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/keycmd"
)

// keyCmd is "kmsd key".
type keyCmd struct {
	keycmd.Commands
	admincmd.Key
}
