// Package buckets tests SSE-KMS in a real SeaweedFS with a real cluster, following
// docs/use/buckets.md, and a program that uses S3 under kmsd run. It also restores large
// backups from Garage and rclone.
// The tests have the build tag "slow", and need weed, garage, rclone and Debian's AWS CLI.
package buckets
