// Package testhook lets the tests in servicetest reach the unexported state of a service.Service,
// without adding to that package's API. Package service sets the variables when it is initialized.
//
// Trust: only tests call the hooks, and no request, setting or other module can reach them. They
// could make a node refuse every call.
package testhook

import "github.com/kmsd/kmsd/fsm"

var (
	// Of returns the hooks of a *service.Service. It cannot name that type, because service
	// imports this package.
	Of func(service any) Hooks

	// ForwardedUses returns the message with which a member reports last uses.
	ForwardedUses func(keys []fsm.Usage, credentials ...fsm.CredentialUse) []byte
)

// Hooks inspects and changes one service. The names of its pools are "read", "rsa", "heavy",
// "search", "identity", "write" and "operator".
type Hooks interface {
	// Fill makes every pool full, including its queue, and returns a function that undoes it.
	Fill() (empty func())
	// FillPool is Fill for one pool.
	FillPool(name string) (empty func())
	// Hold limits a pool to one slot, takes it, and returns a function that releases it. Calls
	// meanwhile wait for up to a second.
	Hold(name string) (leave func())
	// Limit sets the number of slots in a pool.
	Limit(name string, slots int64)
	// SetSpareCPUs sets how many CPUs slow cryptography may borrow.
	SetSpareCPUs(cpus int64)
	// OccupyWrites takes every slot of the write pool and returns a function that releases them.
	OccupyWrites() (leave func())

	// HeldUses returns how many key uses are waiting to be replicated or were replicated only recently.
	HeldUses() int
	// HeldCredentials is HeldUses for access keys and roles.
	HeldCredentials() int

	// Compiled returns how many compiled policies are kept, and how much memory they take.
	Compiled() (policies, bytes int)
	// KeepCompiled bounds the memory of the compiled policies.
	KeepCompiled(bytes int)
}
