// Command kmsd-pkcs11 uses an HSM to wrap or unwrap one key for the seal of a kmsd node, or to
// operate on the keys of custom key stores. The node starts it and communicates with it over
// standard input and output; see crypto/seal/pkcs11. It is not meant to be run manually.
//
// It loads the HSM vendor's library without cgo, so that it is built and released like kmsd itself:
// it needs no C compiler and is not tied to a version of the C library.
//
// Trust: it does what the node asks, with the node's privileges. The library that it loads sees all
// data that passes through it.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime/debug"

	"golang.org/x/sys/unix"

	"github.com/kmsd/kmsd/crypto/seal/pkcs11"
	"github.com/kmsd/kmsd/internal/sys/harden"
)

func main() {
	harden.Memory()
	debug.SetTraceback("none") // registers may hold a part of a key
	// A library may keep using the memory passed to one call during the next call.
	debug.SetGCPercent(-1)
	if err := serve(); err != nil {
		fmt.Fprintln(os.Stderr, "kmsd-pkcs11:", err)
		os.Exit(1)
	}
}

// serve answers one request.
func serve() error {
	out, err := ownOutput()
	if err != nil {
		return err
	}
	var request pkcs11.Request
	in := json.NewDecoder(os.Stdin)
	if err := in.Decode(&request); err != nil || request.Key == nil {
		return errors.New("do not run this program directly: kmsd starts it when a seal or a custom key store uses an HSM")
	}
	if request.Stay {
		return stay(&request, in, json.NewEncoder(out))
	}
	return json.NewEncoder(out).Encode(answer(do(&request)))
}

func answer(result []byte, err error) pkcs11.Answer {
	if err != nil {
		return pkcs11.Answer{Error: err.Error(), Fault: failure(err)}
	}
	return pkcs11.Answer{Result: result}
}

// ownOutput returns a duplicate of standard output for the answers. From then on, anything that the
// library prints to standard output goes to standard error.
func ownOutput() (*os.File, error) {
	fd, err := unix.FcntlInt(uintptr(unix.Stdout), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "answer"), unix.Dup2(unix.Stderr, unix.Stdout)
}
