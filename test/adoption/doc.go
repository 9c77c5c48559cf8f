// Package adoption tests a new user's first tasks with the real programs: the tutorial, migrations, signing and
// encrypted tables. Except for the migration from AWS, the tests have the build tag "slow", and need root,
// Vault, OpenSSH, git, OpenSSL, jq, the AWS CLI, the npm packages of test/clients, and what
// install_pkcs11_programs in .ci/install provides.
//
// Trust: the tests call only servers that they have started on loopback.
package adoption
