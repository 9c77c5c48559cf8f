// Package seed fills a development cluster with the users, roles, keys and values of a seed
// file, through its API. IDs and key material follow from each entry alone, so they are the same in
// every run and every release: the derivations in derive.go must never change.
//
// Trust: derived key material is public. Only "kmsd dev" may use this package. The file's author is
// the cluster's owner.
package seed
