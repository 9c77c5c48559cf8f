package auditcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// sessionNameWarning returns a function that warns once if --principal has matched a name that could be mistaken for a person.
func (f *auditFilter) sessionNameWarning(w io.Writer) func(*search.Event) {
	name := f.Principal
	var sawChosen, sawVerified, warned bool
	return func(e *search.Event) {
		if name == "" || warned {
			return
		}
		p := &e.Caller.Person
		verified := string(p.Subject) == name || search.EmailValue(string(p.Email)) == search.EmailValue(name)
		chosen := !verified && string(e.Caller.Username()) == name
		sawVerified = sawVerified || verified
		sawChosen = sawChosen || chosen
		isSessionName := chosen && string(p.UserName()) != name && e.Caller.RoleARN != nil
		warned = isSessionName || (sawChosen && sawVerified)
		if warned {
			fmt.Fprintf(w, "Some records match only because a session or a user was named %q. To find a person, use --user, --subject or --email.\n", name)
		}
	}
}

// reportOtherMatches names the user and the subjects that may be the person of a search, but that its filter does
// not match. It is only a hint, and prints nothing if the lookup is refused.
func (c *auditSearchCmd) reportOtherMatches(ctx context.Context, std *cli.Streams) {
	name := cmp.Or(c.Email, c.Subject, c.User)
	if name == "" || !c.HasEndpoint() || c.Account != "" {
		return
	}
	client, err := c.Resolve(std)
	if err != nil {
		return
	}
	found, _ := cli.FindPerson(ctx, client, admin.FindPersonRequest{Name: name})
	filters := map[string]string{admin.MatchVerified: c.Email, admin.MatchSubject: c.Subject, admin.MatchUser: c.User}
	others := slices.DeleteFunc(found.Matches, func(m admin.PersonMatch) bool {
		return filters[m.Match] != "" || (c.Email != "" && strings.EqualFold(m.Email, c.Email))
	})
	command := safetext.NewCommand("kmsd audit search").Trusted(c.Flags(std))
	if c.ValuesRead {
		command = command.Trusted("--values-read")
	}
	cli.ListMatches(std, "The search leaves out these, which may be the same person:", others, func(m admin.PersonMatch) string {
		if m.User != "" {
			return command.Flag("--user", m.User).String()
		}
		return command.Trusted("--subject="+safetext.ShellWord(m.Subject)).Flag("--issuer", m.Issuer).String()
	})
}

// listValuesRead is "kmsd audit search --values-read".
func (c *auditSearchCmd) listValuesRead(ctx context.Context, std *cli.Streams) error {
	person := auditFilter{Dir: c.Dir, User: c.User, Issuer: c.Issuer, Subject: c.Subject, Email: c.Email}
	switch {
	case c.User+c.Subject+c.Email == "":
		return cli.Usagef("--values-read needs --user, --subject or --email")
	case c.auditFilter != person, c.Since != "", c.Until != "", c.AllAccounts:
		return cli.Usagef("--values-read covers the whole audit log of your account, and takes no filter except the person")
	case !c.HasEndpoint():
		return cli.Usagef("--values-read cannot search a directory: name the cluster's URL with --endpoint or AWS_ENDPOINT_URL")
	}
	client, err := c.Resolve(std)
	if err != nil {
		return err
	}
	found, err := cli.FindValuesRead(ctx, client, c.request().PersonFilter)
	if err != nil {
		return err
	}
	if len(found.Values)+len(found.Changed) == 0 && c.chooseScope(ctx, std) == nil {
		if err := c.reportUnknown(ctx, std); err != nil {
			return err
		}
	}
	c.reportOtherMatches(ctx, std)
	if c.JSON {
		return std.JSON(found)
	}
	return found.Print(std)
}
