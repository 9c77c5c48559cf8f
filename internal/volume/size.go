package volume

import "fmt"

// FormatSize formats a number of bytes for people, such as 512 MiB or 40 GiB. It keeps to whole
// numbers and has no larger unit, because scripts read the output of kmsd status.
func FormatSize(bytes float64) string {
	const kib, mib, gib = 1 << 10, 1 << 20, 1 << 30
	switch {
	case bytes >= 10*gib:
		return fmt.Sprintf("%d GiB", int64(bytes/gib))
	case bytes >= kib && bytes < mib:
		return fmt.Sprintf("%d KiB", int64(bytes/kib))
	}
	return fmt.Sprintf("%d MiB", int64(bytes/mib))
}
