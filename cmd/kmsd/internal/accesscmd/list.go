package accesscmd

import (
	"cmp"
	"context"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/target"
	"github.com/kmsd/kmsd/internal/text/plural"
	"github.com/kmsd/kmsd/wire/apis/rights"
)

// maxIAMPage is the largest page of IAM's lists.
const maxIAMPage = 1000

type listCmd struct {
	cli.Format
	target.KmsdOnly
}

type summary struct {
	Name    string        `json:"name"`
	Type    string        `json:"type"`
	ARN     string        `json:"arn"`
	Created time.Time     `json:"created"`
	Trust   *rights.Trust `json:"trust,omitempty"`
}

func (a *identity) summary() summary {
	return summary{Name: a.name(), Type: strings.ToLower(a.kind), ARN: a.Arn, Created: a.CreateDate, Trust: a.trust()}
}

type listedApp struct {
	summary
	Credentials []credential `json:"credentials,omitzero"`
}

func (c *listCmd) Run(ctx context.Context, std *cli.Streams) error {
	s, err := apps.connect(ctx, std, &c.KmsdOnly)
	if err != nil {
		return err
	}
	s.hidden = new(atomic.Int64)
	all, err := s.identities(ctx)
	if err != nil {
		return err
	}
	if hidden := int(s.hidden.Load()); hidden > 0 {
		defer s.note("Not listed: %s that you may not read.", plural.Counted(hidden, "application"))
	}
	credentials := s.listCredentials(ctx, all, c.Format)
	listed := []listedApp{}
	rows := [][]string{{"NAME", "TYPE", "CREATED", "SUBJECT"}}
	for _, a := range all {
		app := listedApp{a.summary(), credentials[a.Arn]}
		subject := "-"
		if app.Trust != nil {
			subject = app.Trust.Subject
		}
		listed = append(listed, app)
		rows = append(rows, []string{app.Name, app.Type, s.listedTime(app.Created), subject})
	}
	return c.List(std, listed, credentials.addColumns(std, rows, func(i int) string { return listed[i].ARN }))
}

// listedTime formats a time for a list. A terminal gets only the date, to leave room for the credentials.
func (s *session) listedTime(t time.Time) string {
	if s.std.OnTerminal() {
		return t.Format(time.DateOnly)
	}
	return t.Format(time.RFC3339)
}

// cell returns a list as one cell of a table.
func cell(list []string) string { return cmp.Or(strings.Join(list, ", "), "-") }

// list connects, and returns the whole family in the order of its names.
func (f *family) list(ctx context.Context, std *cli.Streams, remote *target.KmsdOnly) (*session, []*identity, error) {
	s, err := f.connect(ctx, std, remote)
	if err != nil {
		return nil, nil, err
	}
	all, err := s.identities(ctx)
	return s, all, err
}

// identities returns all users and roles of the family, sorted by name.
func (s *session) identities(ctx context.Context) (all []*identity, err error) {
	for _, kind := range s.kinds {
		all, err = s.appendKind(ctx, all, kind)
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(all, func(a, b *identity) int { return strings.Compare(a.name(), b.name()) })
	return all, nil
}

// appendKind appends the family's users or its roles to all.
func (s *session) appendKind(ctx context.Context, all []*identity, kind string) ([]*identity, error) {
	type arns struct {
		Users []string `xml:"Users>member>Arn"`
		Roles []string `xml:"Roles>member>Arn"`
	}
	for page, err := range kmsclient.Pages[arns](ctx, s.Client, "iam:List"+kind+"s", input{"PathPrefix": s.path, "MaxItems": maxIAMPage}) {
		if err != nil {
			return nil, err
		}
		listed := s.withoutHidden(ctx, kind, slices.Concat(page.Users, page.Roles))
		found, err := kmsclient.ReadEach(kmsclient.MaxReads, listed, func(arn string) (*identity, error) {
			return s.readIfManaged(ctx, kind, strings.TrimPrefix(path.Base(arn), s.prefix))
		})
		if err != nil {
			return nil, err
		}
		all = append(all, withoutNil(found)...)
	}
	return all, nil
}

// withoutHidden drops and counts the ARNs that the caller may not read, unless s.hidden is nil. It asks first, because
// trying each would fill the audit log with denials.
func (s *session) withoutHidden(ctx context.Context, kind string, arns []string) []string {
	if s.hidden == nil {
		return arns
	}
	batches := slices.Collect(slices.Chunk(arns, maxAccessChecks))
	kept, _ := kmsclient.ReadEach(kmsclient.MaxReads, batches, func(batch []string) ([]string, error) {
		refused := s.deniedAmong(ctx, "iam:Get"+kind, batch)
		s.hidden.Add(int64(len(refused)))
		return without(batch, refused), nil
	})
	return slices.Concat(kept...)
}

// readIfManaged reads a listed user or role with its tags, which lists lack. It returns nil for one that is gone,
// hidden or not in the family.
func (s *session) readIfManaged(ctx context.Context, kind, name string) (*identity, error) {
	a, err := s.callForIdentity(ctx, "Get", kind, name, input{})
	if denied(err) && s.hidden != nil {
		s.hidden.Add(1)
		return nil, nil
	}
	if missing(err) {
		return nil, nil
	}
	if err != nil || !s.manages(a.entity, name) {
		return nil, err
	}
	return a, nil
}

func withoutNil[T any](items []*T) []*T {
	return slices.DeleteFunc(items, func(item *T) bool { return item == nil })
}
