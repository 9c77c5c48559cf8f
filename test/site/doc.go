// Package site tests the manual as "make site" builds it: its links with lychee, and its search and
// diagrams in Chromium. The tests have the build tag slow, and read only the repository.
package site
