package commands

import (
	"github.com/kmsd/kmsd/cmd/kmsd/internal/logincmd"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/valuecmd"
)

// clientTree is the command line on Windows.
type clientTree struct {
	Login       logincmd.Login       `cmd:"" effect:"changes" help:"Save a cluster's URL, its CA and your credential as an AWS profile. With --sso, you sign in at the identity provider. Otherwise an invitation or an access key comes from the terminal, standard input or the environment." example:"kmsd login https://kms.example.com"`
	Logout      logincmd.Logout      `cmd:"" effect:"destroys" help:"Delete the sign-in or the access key that kmsd login has saved. The profile keeps its URL and CA." example:"kmsd logout"`
	Credentials logincmd.Credentials `cmd:"" effect:"reads" help:"Print the session of kmsd login --sso as JSON, and renew it when needed. AWS's tools run this as the profile's credential_process." example:"kmsd credentials --profile kmsd"`
	Whoami      logincmd.Whoami      `cmd:"" effect:"reads" help:"Show the endpoint, principal and Region in use, and where each came from." example:"kmsd whoami"`
	Console     logincmd.Console     `cmd:"" effect:"reads" help:"Print a link that signs you in to the web console with your own rights. It works once, for five minutes." example:"kmsd console --endpoint https://kms.example.com"`
	Secret      valuecmd.Secret      `cmd:"" help:"Store, read and roll back secrets."`
	Parameter   valuecmd.Parameter   `cmd:"" help:"Store and read parameters."`
	Run         valuecmd.Run         `cmd:"" effect:"reads" help:"Start a program with secrets as variables. Nothing starts if a value is missing or cannot be read." example:"kmsd run --secret shop/env -- npm start"`
	Version     versionCmd           `cmd:"" help:"Print the version." example:"kmsd version --json"`
}

// clientOverview is the help of kmsd itself on Windows.
const clientOverview = `kmsd keeps keys and secrets, and serves them with the APIs of AWS.

Usage: kmsd COMMAND [flags]      For details and examples: kmsd help COMMAND

Daily work
  secret, parameter    Store and read secrets, .env files and configuration
  run                  Start a program with its secrets

Connect
  login, logout        Save a cluster's URL and sign in; delete the credential
  whoami, console      Show who you are; print a link to the web console

Other
  version, credentials

All other commands need Linux or WSL.
`
