package testkit

import "time"

// Timeout is the timeout for every wait in a test. It is only reached when something is wrong.
const Timeout = 2 * time.Minute

// maxPollInterval limits the backoff of Eventually.
const maxPollInterval = 50 * time.Millisecond

// Eventually polls ok until it returns true. It returns false if Timeout elapses first.
func Eventually(ok func() bool) bool {
	deadline := time.Now().Add(Timeout)
	for interval := time.Millisecond; !ok(); interval = min(2*interval, maxPollInterval) {
		if time.Now().After(deadline) {
			return false
		}
		time.Sleep(interval)
	}
	return true
}
