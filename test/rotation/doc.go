// Package rotation runs the page about rotating secrets with a real cluster, the page's endpoint and
// a PostgreSQL server that it starts itself. An application under kmsd run --watch follows the rotations,
// and Celery finishes its tasks before a restart.
//
// The tests need the build tag "slow", and Debian's packages awscli, openssl, postgresql,
// python3-boto3 and python3-celery.
package rotation
