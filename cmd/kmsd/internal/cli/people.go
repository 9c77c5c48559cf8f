package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/internal/sys/sleep"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/wire/admin"
)

// FindPerson asks the cluster whom a name can mean. With an error it also returns what was found until then.
func FindPerson(ctx context.Context, client *kmsclient.Client, in admin.FindPersonRequest) (found admin.FindPersonResponse, err error) {
	for {
		page, err := client.Do(ctx, admin.FindPerson, &in)
		if err != nil {
			return found, err
		}
		if page.NextMarker == "" {
			return *page, nil
		}
		found = *page
		in.Marker = &page.NextMarker
		sleep.For(ctx, SearchInterval)
	}
}

// DescribeMatch says who a match is, and how far that is verified.
func DescribeMatch(m admin.PersonMatch) string {
	if m.User != "" {
		return "The local user " + m.ARN
	}
	parts := []string{fmt.Sprintf("The subject %q of %s", m.Subject, m.Issuer)}
	if m.Email != "" {
		parts = append(parts, "with the verified address "+m.Email)
	}
	if m.Match == admin.MatchUnverified || (m.Email == "" && m.SessionName != "") {
		parts = append(parts, "with the UNVERIFIED name "+m.SessionName)
	}
	if len(m.Clients) > 0 {
		parts = append(parts, "through the client "+strings.Join(m.Clients, " and "))
	}
	if !m.LastSignIn.IsZero() {
		parts = append(parts, "last seen "+m.LastSignIn.Local().Format(time.DateTime))
	}
	if m.Blocked {
		parts = append(parts, "already blocked")
	}
	return safetext.Line(strings.Join(parts, ", "))
}

// ListMatches prints a title on standard error, and each match with its command, if it has one.
// Without matches it prints nothing.
func ListMatches(std *Streams, title string, matches []admin.PersonMatch, command func(admin.PersonMatch) string) {
	if len(matches) == 0 {
		return
	}
	lines := []string{safetext.Line(title)}
	for _, m := range matches {
		lines = append(lines, "- "+DescribeMatch(m))
		if text := command(m); text != "" {
			lines = append(lines, "  "+safetext.Line(text))
		}
	}
	fmt.Fprintln(std.Err, strings.Join(lines, "\n"))
}
