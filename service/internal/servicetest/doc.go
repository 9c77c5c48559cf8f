// Package servicetest has the tests of package service that run the whole pipeline, through testkit.
// In service's own folder, beside its in-package tests, they would make Go compile every package
// between service and testkit a second time.
//
// A file's name has the same prefix as the code that it tests. kit_test.go has the helpers.
//
// Trust: only tests use it.
package servicetest
