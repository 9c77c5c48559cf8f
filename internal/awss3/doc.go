// Package awss3 stores files in an Amazon S3 bucket or an S3-compatible store.
//
// The endpoint and the credentials come from the standard AWS configuration: the environment, the
// profiles in ~/.aws, and the instance role. A store's URL can select a profile.
//
// An object appears under its name only after the store has acknowledged all of it. Each part is
// sent with its SHA-256, and the store must confirm it by returning that SHA-256 or, if it does not
// support checksums, the MD5 as the ETag. A store that answers 501 to the SHA-256 gets the parts
// without it, and must return that ETag.
//
// Trust: anyone who controls the store, or has the node's credentials for it, can read, withhold
// and delete its objects. Callers must not store secrets in plaintext.
package awss3
