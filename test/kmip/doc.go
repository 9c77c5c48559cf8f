// Package kmip tests KMIP clients with a real cluster, following docs/use/kmip.md. It runs Ceph RGW,
// PyKMIP and libmongocrypt, and sends the requests of the products that cannot be installed. The tests
// have the build tag "slow", and need Debian's haproxy, python3-pykmip and libmongocrypt0. They unpack
// Debian's Ceph into the user's cache directory.
package kmip
