package sysrand

import "math/rand/v2"

// simRead fills b from the seeded generator. The keys of a simulation are NOT secret.
func simRead(b []byte) bool {
	var word uint64
	for i := range b {
		if i%8 == 0 {
			word = rand.Uint64()
		}
		b[i] = byte(word >> (i % 8 * 8))
	}
	return true
}
