// Package disks tests "kmsd disk" and the pages about disks and databases with the real binary and a
// real cluster: with cryptsetup on files, with systemd, dm-crypt and PostgreSQL in a QEMU guest, and
// with libmongocrypt. A second guest runs a node from the Debian package, with its unit and a TPM.
//
// The tests need the build tag "slow", and Debian on amd64 with the packages awscli, cryptsetup-bin,
// e2fsprogs, libmongocrypt0, qemu-system-x86 and swtpm.
package disks
