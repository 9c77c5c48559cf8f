// Package guest boots Debian in QEMU, for tests that need systemd as process 1 or a kernel feature
// such as dm-crypt.
//
// The guest is built from Debian's packages, which are unpacked into the user's cache directory.
// Nothing is installed on the host, and the packages' maintainer scripts do not run. The host needs
// apt-get, e2fsprogs and qemu-system-x86 on amd64, and swtpm for a TPM. QEMU uses software emulation,
// and the guest can reach only the loopback ports that the test forwards.
//
// Only tests import this package.
package guest
