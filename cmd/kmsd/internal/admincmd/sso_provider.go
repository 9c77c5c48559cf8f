package admincmd

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/cmd/kmsd/client/adminclient"
	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/admin"
)

// changeIAM calls an IAM action, and records the step if it succeeds.
func (c *signOnChange) changeIAM(ctx context.Context, step, action string, in kmsclient.Input) error {
	err := c.cluster.CallIAM(ctx, action, in, nil)
	if err == nil {
		c.steps = append(c.steps, step)
	}
	return err
}

func isNoSuchEntity(err error) bool {
	e, ok := errors.AsType[*adminclient.Error](err)
	return ok && e.Code == awstypes.CodeNoSuchEntity
}

// registerProvider creates the IAM provider, or gives the existing one the clients and thumbprints.
func (c *signOnChange) registerProvider(ctx context.Context, s *admin.SignOn, thumbprints []string) error {
	var existing struct {
		Clients     []string `xml:"GetOpenIDConnectProviderResult>ClientIDList>member"`
		Thumbprints []string `xml:"GetOpenIDConnectProviderResult>ThumbprintList>member"`
	}
	err := c.cluster.CallIAM(ctx, "GetOpenIDConnectProvider", kmsclient.Input{"OpenIDConnectProviderArn": s.ProviderARN()}, &existing)
	if isNoSuchEntity(err) {
		in := kmsclient.Input{"Url": "https://" + s.ProviderName(), "ClientIDList": s.Audiences(), "ThumbprintList": thumbprints}
		return c.changeIAM(ctx, "registered the provider", "CreateOpenIDConnectProvider", in)
	}
	if err != nil {
		return err
	}
	replaces, err := cli.ReplacesThumbprints(s.ProviderARN(), existing.Thumbprints, thumbprints)
	if err != nil {
		return err
	}
	for _, client := range notIn(existing.Clients, s.Audiences()) {
		in := kmsclient.Input{"OpenIDConnectProviderArn": s.ProviderARN(), "ClientID": client}
		if err := c.changeIAM(ctx, "added the client "+client, "AddClientIDToOpenIDConnectProvider", in); err != nil {
			return err
		}
	}
	if !replaces {
		return nil
	}
	in := kmsclient.Input{"OpenIDConnectProviderArn": s.ProviderARN(), "ThumbprintList": thumbprints}
	return c.changeIAM(ctx, "replaced the thumbprints", "UpdateOpenIDConnectProviderThumbprint", in)
}

// notIn returns the values that a list lacks.
func notIn(list, values []string) []string {
	return slices.DeleteFunc(slices.Clone(values), func(v string) bool { return slices.Contains(list, v) })
}

// obsoleteClients returns the stored clients that neither the next settings, which may be nil, nor the
// node's console.* settings use.
func (c *signOnChange) obsoleteClients(next *admin.SignOn) []string {
	stored := c.before.Stored
	if stored == nil {
		return nil
	}
	var used []string
	if next != nil && next.ProviderARN() == stored.ProviderARN() {
		used = next.Audiences()
	}
	if c.before.FromSettings && c.before.Active.ProviderARN() == stored.ProviderARN() {
		used = append(used, c.before.Active.ClientID)
	}
	return notIn(used, stored.Audiences())
}

// confirm asks before a change that takes access away.
func (c *signOnChange) confirm(confirmation *cli.Confirmation, next *admin.SignOn) error {
	clients := c.obsoleteClients(next)
	omitted := omittedSignOn(c.before.Stored, next)
	if len(clients) == 0 {
		return confirmOmissions(c.std, confirmation, func() (omissions, error) { return omitted, nil })
	}
	question := "No role will accept tokens of " + strconv.Quote(c.before.Stored.Issuer) + " for the client " + strconv.Quote(strings.Join(clients, ", ")) + " any more."
	if next != nil {
		question += " Teams must then name their groups again."
	}
	return confirmation.Ask(c.std, strings.TrimSpace(question+"\n"+omitted.question()))
}

// omittedSignOn returns the stored scopes and origins that the next settings of the same issuer lack. Either may be nil.
func omittedSignOn(stored, next *admin.SignOn) (omitted omissions) {
	if stored != nil && next != nil && stored.Issuer == next.Issuer {
		omitted.add("the scope", notIn(next.Scopes, stored.Scopes))
		omitted.add("the origin", notIn(next.Origins, stored.Origins))
	}
	return omitted
}

// retireClients makes the previous provider refuse the tokens of obsolete clients. The provider stays, because
// applications may use it with other clients.
func (c *signOnChange) retireClients(ctx context.Context, next *admin.SignOn) error {
	clients := c.obsoleteClients(next)
	for _, client := range clients {
		in := kmsclient.Input{"OpenIDConnectProviderArn": c.before.Stored.ProviderARN(), "ClientID": client}
		err := c.changeIAM(ctx, "removed the client "+client, "RemoveClientIDFromOpenIDConnectProvider", in)
		if err != nil && !isNoSuchEntity(err) {
			return err
		}
		c.note("Tokens of %s for the client %s are now refused.", c.before.Stored.Issuer, client)
	}
	if len(clients) > 0 {
		c.note("Existing sessions last until they expire. To end those of all accounts now, run: kmsd account revoke-sessions")
	}
	return nil
}
