package admincmd

import (
	"errors"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// omissions are the entries that a command removes only because its new lists leave them out.
type omissions []string

// add adds entries of one kind, such as "the route".
func (o *omissions) add(kind string, entries []string) {
	for _, entry := range entries {
		*o = append(*o, safetext.Line(kind+" "+entry))
	}
}

// question is empty if nothing is omitted.
func (o omissions) question() string {
	if len(o) == 0 {
		return ""
	}
	return "A new list replaces the whole current one, so this removes:\n  " + strings.Join(o, "\n  ") + "\nTo keep an entry, add it to the new list."
}

// confirmOmissions asks if find returns anything. If it is denied the current lists, they may have anything.
func confirmOmissions(std *cli.Streams, c *cli.Confirmation, find func() (omissions, error)) error {
	if c.Yes {
		return nil
	}
	omitted, err := find()
	switch {
	case isDenied(err):
		return c.Ask(std, "A new list replaces the whole current one, which you may not read: "+safetext.Line(err.Error()))
	case err != nil || len(omitted) == 0:
		return err
	}
	return c.Ask(std, omitted.question())
}

func isDenied(err error) bool {
	failure, called := errors.AsType[*adminclient.Error](err)
	return called && failure.Code == awstypes.CodeAccessDenied
}
