//go:build !linux

package harden

// Memory does nothing here. Only Linux is meant for production.
func Memory() {}

// AbortOnPanic does nothing here.
func AbortOnPanic() {}

// WithOriginalUmask runs start.
func WithOriginalUmask(start func() error) error { return start() }
