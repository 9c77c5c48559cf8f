//go:build !linux

package doctor

// InMemory works only on Linux.
func InMemory(string) bool { return false }

// TimeSync works only on Linux.
func TimeSync() Result {
	return Clock.Skip("this system does not tell whether the clock is synchronized", nil, "sntp TIME-SERVER")
}
