package compare

import (
	"slices"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
)

// subjectBlock describes the source's block. here is nil if the live state has none.
func (r *repeat) subjectBlock(here, there *fsm.SubjectBlock) {
	subject := " --issuer=" + safetext.ShellWord(there.Issuer) + " -- " + safetext.ShellWord(there.Subject)
	blockedHere := here != nil && !here.Lifted
	if !blockedHere { // a block that was lifted has still ended sessions
		command := "kmsd user block"
		isIssuer := func(p *fsm.OpenIDProvider) bool { return awstypes.IssuerKey(p.URL) == awstypes.IssuerKey(there.Issuer) }
		if !slices.ContainsFunc(r.live.View().OpenIDProviders(there.Account), isIssuer) {
			command += " --force" // it only accepts an issuer that is no provider
		}
		r.revoke("blocked there", command+subject)
	}
	if there.Lifted {
		r.change("block lifted there", "kmsd user unblock"+subject)
	}
}

// signOn describes the source's sign-on settings.
func (r *repeat) signOn(there *fsm.SignOn) {
	arguments := []string{"--issuer", there.Issuer, "--client", there.Client, "--cli-client", there.CLIClient, "--groups-claim", there.GroupsClaim}
	for _, scope := range there.Scopes {
		arguments = append(arguments, "--scope", scope)
	}
	for _, origin := range there.Origins {
		arguments = append(arguments, "--origin", origin)
	}
	r.change("set up there", "kmsd sso setup", arguments...)
}
