package volume

import "fmt"

// FormatSize formats a number of bytes for people, such as 2.4 MiB.
func FormatSize(bytes float64) string {
	size, units := bytes/1024, "KMGTP"
	for size >= 1024 && len(units) > 1 {
		size, units = size/1024, units[1:]
	}
	return fmt.Sprintf("%.1f %ciB", size, units[0])
}
