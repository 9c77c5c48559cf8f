package usage

import "errors"

// Damaged reports whether Open would set a file aside.
func Damaged(path string) bool {
	_, err := checkFile(path)
	return errors.Is(err, errDamaged)
}

// Accrue does what Run does once an hour.
func (c *Counter) Accrue() { c.accrue() }
