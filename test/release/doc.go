// Package release tests what users install: the module through "go install", the output of "make
// release", and the files for Prometheus and Grafana. It contains only tests.
//
// The tests need the build tag "slow", because they rebuild the program, require zsh, fish,
// systemd and rpm, and install the Debian package on the machine as root. The Prometheus tests require promtool.
//
// Trust: they install and run what they built from this checkout.
package release
