package commands

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/transport"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/lazyre"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

const (
	// namesTimeout limits the wait after a Tab.
	namesTimeout = 1500 * time.Millisecond
	// maxNames is the number of candidates after which no further page is read.
	maxNames = 500
	// moreNames ends the last candidate of an incomplete list, so that the shell inserts nothing that would exclude a missing name.
	moreNames = "..."
)

// plainName matches the names that kmsd accepts, unless they begin like a flag or like zsh's =command. No shell
// needs quotes for them, so a server that sends other names cannot put code on the command line.
var plainName = lazyre.New(`^[\w/+.,@][\w/+.,@=:-]*$`)

// namedFlags has the kind of name that a flag takes in every command, or in one. The flags of rights.Kinds
// need no entry.
var namedFlags = map[string]string{
	"from-key": "key", "key move-values --to": "key", "secret": "secret", "secret put --from": "secret", "parameter": "parameter",
	"app": "app", "team": "team", "remove-team": "team", "key list --prefix": "key",
}

// kindOfName returns the kind of existing object that a command's flag or argument names, or "".
func kindOfName(command *kong.Node, value *kong.Value) string {
	group, _, _ := strings.Cut(command.Path(), " ")
	switch {
	case value == nil, valueOf(command, "--endpoint") == nil, value.Tag.PlaceHolder == "ARN":
		return ""
	case value.Flag != nil:
		if kind, found := namedFlags[command.Path()+" --"+value.Name]; found {
			return kind
		}
		for _, k := range rights.Kinds {
			if value.Name == k.Flag || value.Name == k.RemoveFlag {
				return string(k.Resource)
			}
		}
		return namedFlags[value.Name]
	case command.Path() == "secret undelete":
		return "deleted secret"
	case group == "secret", group == "parameter", group == "key" && value.Name == "key":
		return group
	case (group == "app" || group == "team") && command.Name != "create":
		return group
	}
	return ""
}

// A nameQuery asks for the names that begin with a text.
type nameQuery struct {
	kind, typed string
	flag        string            // precedes each candidate, as in --key=
	takesPrefix bool              // of keys, so that only folders are candidates
	flags       map[string]string // the earlier flags' values, by the flags' names
}

// candidates returns each name up to its next slash, like a file's. A failure only shortens the list.
func (q *nameQuery) candidates(ctx context.Context, std *cli.Streams) (list []word) {
	ctx, cancel := context.WithTimeout(ctx, namesTimeout)
	defer cancel()
	client, err := cli.Interruptible(ctx, func() (*kmsclient.Client, error) { return q.connect(ctx, std) }) // a file may be a pipe
	if err != nil {
		return nil
	}
	found := map[string]bool{}
	for names, err := range q.pages(ctx, client) {
		if err != nil || len(found) >= maxNames {
			list = append(list, word{text: q.flag + q.typed + moreNames})
			break
		}
		for _, name := range names {
			name = strings.TrimPrefix(name, q.omitted())
			rest, matches := strings.CutPrefix(name, q.typed)
			if matches && plainName.MatchString(name) && (!q.takesPrefix || strings.Contains(rest, "/")) {
				found[q.typed+strings.SplitAfterN(rest, "/", 2)[0]] = true
			}
		}
	}
	if len(found) == 0 {
		return nil
	}
	var names []word
	for _, name := range slices.Sorted(maps.Keys(found)) {
		names = append(names, word{text: q.flag + name})
	}
	return append(names, list...)
}

// connect returns a client of the cluster that the command line selects so far.
func (q *nameQuery) connect(ctx context.Context, std *cli.Streams) (*kmsclient.Client, error) {
	if q.flags["data"]+q.flags["config"] != "" {
		return nil, kmsclient.ErrNoEndpoint // the command is for a local node, which may belong to another cluster
	}
	endpoints, typed := q.flags["endpoint"]
	if !typed {
		endpoints = std.Getenv("KMSD_ENDPOINT")
	}
	server := target.Server{Profile: q.flags["profile"], CABundle: cmp.Or(q.flags["ca-bundle"], std.Getenv("AWS_CA_BUNDLE"))}
	if endpoints != "" {
		server.Endpoint = strings.Split(cli.TrimAtCommas(endpoints), ",")
	}
	if inHome, found := strings.CutPrefix(server.CABundle, "~/"); found {
		server.CABundle = std.Getenv(kmsclient.HomeVariable) + "/" + inHome
	}
	options := server.Options(q.flags["region"])
	options.UseLogin, options.StoredOnly = true, true
	return target.Resolve(ctx, std, options)
}

// pages yields at least the names or folders that begin with the typed text.
func (q *nameQuery) pages(ctx context.Context, client *kmsclient.Client) iter.Seq2[[]string, error] {
	op, hasFolders := folderLists[q.kind]
	if !hasFolders {
		return q.awsPages(ctx, client)
	}
	return func(yield func([]string, error) bool) {
		page, err := client.Do(ctx, op, &admin.ListNamesRequest{Prefix: new(q.omitted() + q.typed), Deleted: new(q.kind == "deleted secret")})
		_, refused := errors.AsType[*transport.ResponseError](err)
		switch {
		case refused || kmsclient.CauseOf(err) == kmsclient.Misconfigured: // AWS and f8cddcc2 lack the route
			q.awsPages(ctx, client)(yield)
		case yield(page.Names, err) && page.More:
			yield(nil, errMoreNames)
		}
	}
}

var errMoreNames = errors.New("there are more names")

// folderLists has the operations that list a folder as one name.
var folderLists = map[string]admin.Op[admin.ListNamesRequest, admin.ListNamesResponse]{
	"key": admin.ListKeyNames, "secret": admin.ListSecretNames, "deleted secret": admin.ListSecretNames, "parameter": admin.ListParameterNames,
}

// omitted returns the beginning of the stored names that the user does not type.
func (q *nameQuery) omitted() string {
	switch {
	case q.kind == "key" && !strings.HasPrefix(q.typed, awstypes.AliasPrefix):
		return awstypes.AliasPrefix
	case q.kind == "team":
		return awstypes.TeamPrefix
	}
	return ""
}

// awsPages is like pages, with the list actions of AWS.
func (q *nameQuery) awsPages(ctx context.Context, client *kmsclient.Client) iter.Seq2[[]string, error] {
	type input = kmsclient.Input
	var action string
	var in, filters input
	switch q.kind {
	case "key":
		action, in = "kms:ListAliases", input{"Limit": 100}
	case "secret", "deleted secret":
		action, in = "secretsmanager:ListSecrets", input{"MaxResults": 100, "SortBy": "name", "IncludePlannedDeletion": q.kind != "secret"}
		filters = input{"Filters": []input{{"Key": "name", "Values": []string{q.typed}}}}
	case "parameter":
		action, in = "ssm:DescribeParameters", input{"MaxResults": 50}
		filters = input{"ParameterFilters": []input{{"Key": "Name", "Option": "BeginsWith", "Values": []string{q.typed}}}}
	case "app":
		return namePages(ctx, client, input{"PathPrefix": awstypes.AppPath, "MaxItems": 1000}, "iam:ListUsers", "iam:ListRoles")
	case "team":
		return namePages(ctx, client, input{"PathPrefix": awstypes.TeamPath, "MaxItems": 1000}, "iam:ListRoles")
	}
	if q.typed != "" {
		maps.Copy(in, filters)
	}
	return namePages(ctx, client, in, action)
}

// namePages yields the names from list actions of KMS, Secrets Manager, Parameter Store or IAM.
func namePages(ctx context.Context, client *kmsclient.Client, in kmsclient.Input, actions ...string) iter.Seq2[[]string, error] {
	type page struct {
		SecretList, Parameters []struct{ Name string }
		Aliases                []struct{ AliasName, TargetKeyId string }
		Users                  []string `xml:"Users>member>UserName"`
		Roles                  []string `xml:"Roles>member>RoleName"`
	}
	return func(yield func([]string, error) bool) {
		for _, action := range actions {
			for p, err := range kmsclient.Pages[page](ctx, client, action, maps.Clone(in)) {
				names := slices.Concat(p.Users, p.Roles)
				for _, alias := range p.Aliases {
					if alias.TargetKeyId != "" {
						names = append(names, alias.AliasName)
					}
				}
				for _, value := range slices.Concat(p.SecretList, p.Parameters) {
					names = append(names, value.Name)
				}
				if !yield(names, err) {
					return
				}
			}
		}
	}
}
