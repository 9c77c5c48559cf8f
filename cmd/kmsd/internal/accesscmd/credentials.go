package accesscmd

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/csv"
	"slices"
	"time"

	"github.com/kmsd/kmsd/cmd/kmsd/client/kmsclient"
	"github.com/kmsd/kmsd/cmd/kmsd/internal/cli"
	"github.com/kmsd/kmsd/internal/text/plural"
)

// A credential is an access key, or the sessions of a role.
type credential struct {
	Type     string    `json:"type"`
	Status   string    `json:"status,omitempty"`
	Created  time.Time `json:"created,omitzero"`
	LastUsed time.Time `json:"lastUsed,omitzero"`
}

const (
	typeAccessKey = "accessKey"
	typeSessions  = "sessions"
)

// A credentialList has the credentials of users and roles by ARN. An entry is nil if they are unknown.
type credentialList map[string][]credential

// listCredentials reads the credentials for a list on a terminal or in JSON; a piped table has no columns for them. It
// only warns if it fails, because the caller may be allowed to read the rest of the list.
func (s *session) listCredentials(ctx context.Context, all []*identity, format cli.Format) credentialList {
	list := credentialList{}
	if !format.JSON && !s.std.OnTerminal() {
		return list
	}
	for _, a := range all {
		if a.kind == role {
			list[a.Arn] = []credential{{Type: typeSessions, LastUsed: a.RoleLastUsed}}
		}
	}
	users := slices.DeleteFunc(slices.Clone(all), func(a *identity) bool { return a.kind != user })
	if len(users) == 0 {
		return list
	}
	err := s.addAccessKeys(ctx, list)
	if denied(err) && s.family == apps { // a team may read only those of its own applications
		err = list.addEach(ctx, users)
	}
	if err != nil {
		s.note("Warning: could not list the access keys: %s", firstLine(err))
	}
	return list
}

// addEach reads the access keys user by user.
func (list credentialList) addEach(ctx context.Context, users []*identity) error {
	found, err := kmsclient.ReadEach(kmsclient.MaxReads, users, func(a *identity) ([]accessKey, error) { return a.accessKeys(ctx) })
	if err != nil {
		return err
	}
	for i, a := range users {
		list[a.Arn] = []credential{}
		for _, k := range found[i] {
			list[a.Arn] = append(list[a.Arn], credential{Type: typeAccessKey, Status: k.Status, Created: k.Created, LastUsed: k.LastUsed})
		}
	}
	return nil
}

// addAccessKeys adds the access keys of all users from the credential report, which saves two or three calls for each
// user. kmsd needs no GenerateCredentialReport before it.
func (s *session) addAccessKeys(ctx context.Context, list credentialList) error {
	var report struct{ Content string }
	if err := s.Call(ctx, "iam:GetCredentialReport", input{}, &report); err != nil {
		return err
	}
	text, err := base64.StdEncoding.DecodeString(report.Content)
	if err != nil {
		return err
	}
	rows, err := csv.NewReader(bytes.NewReader(text)).ReadAll()
	for i := 1; i < len(rows); i++ {
		fields := map[string]string{}
		for column, name := range rows[0] {
			fields[name] = rows[i][column]
		}
		list[fields["arn"]] = reportedKeys(fields)
	}
	return err
}

// reportedKeys returns the access keys in a row of the credential report, where an absent time is N/A.
func reportedKeys(fields map[string]string) []credential {
	keys := []credential{}
	for _, prefix := range []string{"access_key_1_", "access_key_2_"} {
		created, err := time.Parse(time.RFC3339, fields[prefix+"last_rotated"])
		if err != nil {
			continue
		}
		key := credential{Type: typeAccessKey, Status: "Inactive", Created: created}
		if fields[prefix+"active"] == "true" {
			key.Status = "Active"
		}
		key.LastUsed, _ = time.Parse(time.RFC3339, fields[prefix+"last_used_date"])
		keys = append(keys, key)
	}
	slices.SortStableFunc(keys, func(a, b credential) int { return a.Created.Compare(b.Created) })
	return keys
}

// addColumns adds the age and last use of credentials to a table on a terminal, with another row for a second access
// key. arn returns the ARN for each row below the header.
func (list credentialList) addColumns(std *cli.Streams, rows [][]string, arn func(int) string) [][]string {
	if !std.OnTerminal() {
		return rows
	}
	wider := [][]string{append(rows[0], "ACCESS KEY", "LAST USED")}
	for i, row := range rows[1:] {
		for _, cells := range credentialCells(list[arn(i)]) {
			wider = append(wider, slices.Concat(row, cells))
			row = make([]string, len(row))
		}
	}
	return wider
}

func credentialCells(credentials []credential) (rows [][]string) {
	switch {
	case credentials == nil:
		return [][]string{{"unknown", "unknown"}}
	case len(credentials) == 0:
		return [][]string{{"none", "-"}}
	}
	for _, c := range credentials {
		lastUse := "never"
		if !c.LastUsed.IsZero() {
			lastUse = c.LastUsed.Format(time.DateOnly)
		}
		rows = append(rows, []string{c.age(), lastUse})
	}
	return rows
}

func (c credential) age() string {
	if c.Type != typeAccessKey {
		return "-"
	}
	age := plural.Counted(int(time.Since(c.Created)/(24*time.Hour)), "day") + " old"
	if c.Status != "Active" {
		age += ", inactive"
	}
	return age
}
