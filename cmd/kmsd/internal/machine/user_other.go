//go:build !linux

package machine

import "errors"

func (u *User) become() (restore func() error, err error) {
	return nil, errors.New("this works only on Linux: run the command as that user")
}

// AsRoot runs f. Do never gives up root on this system.
func (u *User) AsRoot(f func() error) error { return f() }
