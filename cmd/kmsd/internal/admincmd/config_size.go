package admincmd

import (
	"errors"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/wire/admin"
)

// sizeUnits are the units of sizes in settings, the largest first.
var sizeUnits = []struct {
	suffix string
	bytes  int
}{{"TiB", 1 << 40}, {"GiB", 1 << 30}, {"MiB", 1 << 20}, {"KiB", 1 << 10}, {"", 1}}

// settingSize parses a number of bytes, such as 4096 or 128MiB.
func settingSize(value string) (*int, error) {
	for _, unit := range sizeUnits {
		digits, ok := strings.CutSuffix(value, unit.suffix)
		if n, err := strconv.Atoi(digits); ok && err == nil && n >= 1 && n <= admin.MaxStoredBytes/unit.bytes {
			return new(n * unit.bytes), nil
		}
	}
	return nil, errors.New("must be a size from 1 byte to 1TiB, such as 65536 or 128MiB")
}

// sizeText formats a size exactly, in the largest possible unit.
func sizeText(bytes int) string {
	for _, unit := range sizeUnits {
		if bytes >= unit.bytes && bytes%unit.bytes == 0 {
			return strconv.Itoa(bytes/unit.bytes) + unit.suffix
		}
	}
	return "0"
}
