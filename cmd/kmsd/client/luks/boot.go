package luks

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/sys/bounded"
)

// bootUnits are the links that "systemctl enable" creates for the units that a boot needs.
var bootUnits = []string{"sockets.target.wants/kmsd-disk.socket", "multi-user.target.wants/remote-cryptsetup.target"}

// BootFixes returns what must change before the entry's volume opens at boot. It reads fstab and
// systemd's configuration from the directory of crypttab.
func (e Entry) BootFixes(crypttab string) (fixes []string) {
	etc := filepath.Dir(crypttab)
	if !hasOption(e.Options, "_netdev") {
		fixes = append(fixes, "Add _netdev to its options in "+crypttab+", or the boot waits for it before the network starts.")
	}
	if hasOption(e.Options, "noauto") {
		fixes = append(fixes, "Remove noauto from its options in "+crypttab+".")
	}
	for _, link := range bootUnits {
		if _, err := os.Stat(filepath.Join(etc, "systemd/system", link)); err != nil {
			fixes = append(fixes, "Run systemctl enable "+filepath.Base(link)+".")
		}
	}
	fstab := filepath.Join(etc, "fstab")
	mounts, err := bounded.ReadFile(fstab, bounded.DefaultLimit)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		fixes = append(fixes, fmt.Sprintf("Check that its mounts have the option _netdev (%v).", err))
	}
	for line := range strings.Lines(string(mounts)) {
		fields := append(strings.Fields(line), "", "", "", "")
		if e.provides(DevicePath(unescape(fields[0]))) && !hasOption(fields[3], "_netdev") && !hasOption(fields[3], "noauto") {
			fixes = append(fixes, "Add _netdev to the options of "+fields[1]+" in "+fstab+".")
		}
	}
	return fixes
}

func hasOption(options, name string) bool {
	return slices.Contains(optionPattern.FindAllString(options, -1), name)
}

// provides reports whether a device is the opened volume, or lies on it as a logical volume does. Only
// the volume's own name can be recognized while it is closed.
func (e Entry) provides(device string) bool {
	mapped := "/dev/mapper/" + e.Name
	own, closed := filepath.EvalSymlinks(mapped)
	other, missing := filepath.EvalSymlinks(device)
	return device == mapped || closed == nil && missing == nil && liesOn(filepath.Base(other), filepath.Base(own))
}

func liesOn(upper, lower string) bool {
	holders, _ := os.ReadDir(filepath.Join("/sys/class/block", lower, "holders"))
	return upper == lower || slices.ContainsFunc(holders, func(h fs.DirEntry) bool { return liesOn(upper, h.Name()) })
}
