// Package adoption tests a new user's first tasks with the real programs: the tutorial, migrations, signing and
// encrypted tables. Except for the migration from AWS, the tests have the build tag "slow", and need root,
// Vault, OpenSSH, git, OpenSSL, jq, the AWS CLI, and the npm packages of test/clients.
//
// Trust: the tests call only servers that they have started on loopback.
package adoption
