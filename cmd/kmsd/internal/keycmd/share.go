package keycmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// holderFlags name who gets or loses a share.
type holderFlags struct {
	User    []string `sep:"none" placeholder:"NAME" help:"A user. Repeat this flag and the following ones for several."`
	Team    []string `sep:"none" placeholder:"NAME" help:"A team, with its local and single sign-on members."`
	App     []string `sep:"none" placeholder:"NAME" help:"An application, or the ARN of another role."`
	Account []string `sep:"none" placeholder:"ID" help:"Another account, whose administrators decide who uses the key there."`
}

func (f *holderFlags) holders() (who []admin.ShareHolder) {
	add := func(kind string, names []string) {
		for _, name := range names {
			who = append(who, admin.ShareHolder{Kind: kind, Name: name})
		}
	}
	add(admin.HolderUser, f.User)
	add(admin.HolderTeam, f.Team)
	add(admin.HolderApp, f.App)
	add(admin.HolderAccount, f.Account)
	return who
}

type shareCmd struct {
	holderFlags
	Only  []string `xor:"level" sep:"none" enum:"encrypt,decrypt,sign,verify" placeholder:"USE" help:"Allow only one use: encrypt, decrypt, sign or verify. It replaces the use that an earlier share allowed."`
	Admin bool     `xor:"level" help:"Allow managing and sharing this key, instead of using it."`
	oneKey
}

// Run replaces the holders' level of use, or makes them administrators.
func (c *shareCmd) Run(ctx context.Context, std *cli.Streams) error {
	level := admin.LevelUse
	switch {
	case len(c.Only) > 1:
		return cli.Usagef("--only takes one use: for every use, leave it out")
	case len(c.Only) == 1:
		level = c.Only[0]
	case c.Admin:
		level = admin.LevelAdmin
	}
	in := &admin.ChangeKeySharesRequest{Who: c.holders(), Level: &level}
	return c.changeShares(ctx, std, in, shareTexts{
		unchecked: "shared, but not checked",
		failed:    "the share is stored, but the access differs from it",
	})
}

type unshareCmd struct {
	holderFlags
	Admin bool `help:"End only the administration of this key, and keep its use."`
	oneKey
}

// Run removes shares. It fails if access remains, but the removal stands.
func (c *unshareCmd) Run(ctx context.Context, std *cli.Streams) error {
	in := &admin.ChangeKeySharesRequest{Who: c.holders(), Remove: new(true)}
	texts := shareTexts{
		unchecked: "removed, but not checked",
		failed:    "access remains: end it, and run this command again to check",
	}
	if c.Admin {
		in.Level = new(admin.LevelAdmin)
	}
	return c.changeShares(ctx, std, in, texts)
}

// shareTexts has the messages for the check after a change.
type shareTexts struct{ unchecked, failed string }

// shareResult is what --json prints.
type shareResult struct {
	ARN       string               `json:"arn"`
	Confirmed bool                 `json:"confirmed"`
	Findings  []admin.ShareFinding `json:"findings"`
}

// changeShares makes a change, and then checks its outcome.
func (c *oneKey) changeShares(ctx context.Context, std *cli.Streams, in *admin.ChangeKeySharesRequest, texts shareTexts) error {
	if len(in.Who) == 0 || len(in.Who) > admin.MaxShareHolders {
		return cli.Usagef("name who is meant, with up to %d of --user, --team, --app and --account", admin.MaxShareHolders)
	}
	k, err := c.open(ctx, std)
	if err != nil {
		return err
	}
	if k.managedByAWS {
		return refusef("%q is an AWS managed key, whose policy cannot change. Give access to its secrets or parameters instead, "+
			"with kmsd app update or kmsd team update", c.Key)
	}
	in.KeyID = k.ARN
	notes := k.replacedShares(ctx, in)
	done := ""
	if !c.JSON {
		done = k.describeChange(ctx, c.Key, in)
	}
	if err := k.client.ChangeShares(ctx, in); err != nil {
		return err
	}
	if _, err := io.WriteString(std.Out, done); err != nil {
		return err
	}
	findings, err := k.client.CheckShares(ctx, in)
	findings = append(notes, findings...)
	failure := texts.verdict(findings, err)
	if c.JSON {
		return cmp.Or(std.JSON(shareResult{k.ARN, failure == nil, append([]admin.ShareFinding{}, findings...)}), failure)
	}
	printFindings(std, findings, maxShown)
	return failure
}

// describeChange returns the lines that report a change. It must run before a removal, to tell which shares existed.
func (k *key) describeChange(ctx context.Context, name string, in *admin.ChangeKeySharesRequest) string {
	var text strings.Builder
	if in.Remove == nil {
		_ = safetext.Fprintf(&text, "Shared %s with %s (%s).\n", name, holderNames(in.Who), levelText(*in.Level))
		return text.String()
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second) // the wording must not delay a revocation
	defer cancel()
	before := k.shares(ctx)
	suffix := ""
	if in.Level != nil {
		suffix = " (" + levelText(*in.Level) + ")"
		before.Items = slices.DeleteFunc(before.Items, func(s share) bool { return s.Level != *in.Level })
	}
	for _, h := range in.Who {
		_ = safetext.Fprintf(&text, removalFormat(before, h), name, h.Kind+" "+h.Name+suffix)
	}
	return text.String()
}

// removalFormat returns the sentence for a key and a holder. It denies that there was a share only if the list proves that.
func removalFormat(before partialList[share], h admin.ShareHolder) string {
	hadShare := slices.ContainsFunc(before.Items, func(s share) bool { return s.ShareHolder == h })
	hasOtherSpelling := slices.ContainsFunc(before.Items, func(s share) bool {
		return strings.HasSuffix(strings.ToLower(h.Name), strings.ToLower(path.Base(s.Name))) // such as an ARN
	})
	switch {
	case hadShare:
		return "Removed the share of %s with %s.\n"
	case hasOtherSpelling, before.Incomplete != "":
		return "Removed any share of %s with %s.\n"
	}
	return "%s was not shared with %s.\n"
}

// replacedShares returns a note for each use that a holder loses when a share with --only replaces its current one. It
// covers only the shares that the caller may see.
func (k *key) replacedShares(ctx context.Context, in *admin.ChangeKeySharesRequest) (notes []admin.ShareFinding) {
	if in.Level == nil || *in.Level == admin.LevelUse || *in.Level == admin.LevelAdmin {
		return nil
	}
	for _, s := range k.shares(ctx).Items {
		if slices.Contains(in.Who, s.ShareHolder) && s.Level != *in.Level && s.Level != admin.LevelAdmin {
			notes = append(notes, admin.ShareFinding{Kind: "share", Note: true, Text: "This replaces the share of " + s.String() + "."})
		}
	}
	return notes
}

func isProblem(f admin.ShareFinding) bool { return !f.Note }

func (t shareTexts) verdict(findings []admin.ShareFinding, err error) error {
	isCertain := func(f admin.ShareFinding) bool { return !f.Note && f.Kind != "unchecked" }
	switch {
	case err != nil: // its own exit code would say that nothing was changed
		return &cli.ExitError{Code: cli.ExitFailed, Err: fmt.Errorf("%s: %w", t.unchecked, err)}
	case slices.ContainsFunc(findings, isCertain):
		return errors.New(t.failed)
	case slices.ContainsFunc(findings, isProblem):
		return errors.New(t.unchecked)
	}
	return nil
}

// printFindings prints all notes and up to limit problems on standard error.
func printFindings(std *cli.Streams, findings []admin.ShareFinding, limit int) {
	problems := 0
	for _, f := range findings {
		if f.Note {
			f.Text = "Note: " + f.Text
		} else {
			problems++
		}
		if !f.Note && problems > limit {
			continue
		}
		_ = safetext.Fprintf(std.Err, "%s\n", f.Text)                    // the exit code has the verdict
		if strings.HasPrefix(f.Remedy, "kmsd ") && f.Kind != "account" { // another account has its own profile
			f.Remedy = cli.AddFlags(f.Remedy, std.Target)
		}
		if f.Remedy != "" {
			_ = safetext.Fprintf(std.Err, "  %s\n", f.Remedy)
		}
	}
	if problems > limit {
		_ = safetext.Fprintf(std.Err, "There are %d more findings, which --json lists.\n", problems-limit)
	}
}

func holderNames(who []admin.ShareHolder) string {
	var names []string
	for _, h := range who {
		names = append(names, h.Kind+" "+h.Name)
	}
	return strings.Join(names, ", ")
}

func levelText(level string) string {
	switch level {
	case admin.LevelUse:
		return "every use"
	case admin.LevelAdmin:
		return "administration"
	}
	return "only " + level
}

// A share is an entry of kmsd key show.
type share struct {
	admin.ShareHolder
	Level string `json:"level"`
	RunBy string `json:"runBy,omitempty"`
}

func (s share) String() string { return fmt.Sprintf("%s %s (%s)", s.Kind, s.Name, levelText(s.Level)) }

func (k *key) shares(ctx context.Context) partialList[share] {
	list := emptyList[share]()
	out, err := k.client.Shares(ctx, k.ARN)
	if !list.failed(err) && len(out.Edited) > 0 {
		list.Incomplete = "these statements were edited by other means: " + strings.Join(out.Edited, ", ")
	}
	for _, s := range out.Shares {
		list.Items = append(list.Items, share{s.ShareHolder, s.Level, s.RunBy})
	}
	return list
}
