// Package accesscmd implements kmsd app, kmsd user, kmsd team and kmsd policy refresh, which give access to keys,
// secrets and parameters.
//
// An application is an IAM user or role with one managed policy. A team is a role for single sign-on and a
// group for local users, which share such a policy. A person is a user. Each family has its own path and
// tag, and IAM holds all their state. The commands act with the caller's own permissions. Whoever
// controls their arguments chooses the resources and prefixes, but cannot put any other wildcard or a
// variable into a policy.
//
// A command connects with a session for its family, and finds the identity that it changes. The session makes the
// calls and prints the messages; identity.callWithName is the shorthand for IAM calls about that identity.
package accesscmd

// App is the group of commands.
type App struct {
	Create createCmd `cmd:"" effect:"changes" help:"Give an application access to keys, secrets and parameters. It prints the application's variables, with a new access key. A pod or CI job gets a role instead." example:"kmsd app create shop --key shop --secret shop/env"`
	List   listCmd   `cmd:"" effect:"reads" help:"List the applications. A terminal and --json also get the age and last use of their credentials." example:"kmsd app list"`
	Show   showCmd   `cmd:"" effect:"reads" help:"Show an application's rights and credentials. It also checks whether another policy refuses the application." example:"kmsd app show shop"`
	Update updateCmd `cmd:"" effect:"changes" help:"Add or remove rights of an application. It can also hand it to a team, or change which pod or CI job may assume its role." example:"kmsd app update shop --parameter-path /shop --remove-secret shop/env"`
	Rotate rotateCmd `cmd:"" effect:"changes" help:"Print a new access key for an application. The old one works until you run this again with --finish." example:"kmsd app rotate shop"`
	Revoke revokeCmd `cmd:"" effect:"destroys" help:"End a leak. It deletes all of an application's access keys, or blocks a role's subject, and lists what to replace. The exit code is 1 if the audit log shows role sessions, access keys or grants that outlive the credential. A team's members cannot search that log." example:"kmsd app revoke shop --env-file shop-app.env"`
	Delete deleteCmd `cmd:"" effect:"destroys" help:"Delete an application and its credentials. Its keys, secrets and parameters stay. The exit code is 1 if the audit log shows role sessions that outlive it." example:"kmsd app delete shop"`
}
