// Package buckets tests SSE-KMS in a real SeaweedFS with a real cluster, following
// docs/use/buckets.md. The tests have the build tag "seaweedfs", and need weed and Debian's AWS CLI.
package buckets
