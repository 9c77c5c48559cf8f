// Package disks tests "kmsd disk" and the pages about disks and databases with the real binary and a
// real cluster: with cryptsetup on files, with systemd, dm-crypt and PostgreSQL in a QEMU guest, and
// with libmongocrypt.
//
// The tests need the build tag disks, and Debian on amd64 with the packages awscli, cryptsetup-bin,
// e2fsprogs, libmongocrypt0 and qemu-system-x86.
package disks
