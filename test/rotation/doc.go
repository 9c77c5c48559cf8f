// Package rotation runs the page about rotating secrets with a real cluster, the page's endpoint and
// a PostgreSQL server that it starts itself. An application under kmsd run --watch follows the rotations.
//
// The test needs the build tag "slow", and Debian's packages awscli, openssl, postgresql and
// python3-boto3.
package rotation
