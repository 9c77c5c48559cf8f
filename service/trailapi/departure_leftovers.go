package trailapi

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

const (
	olderSessions = "Role sessions that they chained before cluster version 13 name no person, and are not ended. " +
		"If there may be any, an operator runs kmsd account revoke-sessions."
	// recordTimeLayout is how a record's response has a time, in UTC.
	recordTimeLayout = "Jan 2, 2006, 3:04:05 PM"
	// maxOlderRoles limits the roles that a page names after olderSessions.
	maxOlderRoles = 100
)

// signInOperations have no remedy, but their records have the names by which policies may know a person.
var signInOperations = []string{"AssumeRoleWithWebIdentity", "AssumeRoleWithSAML"}

// leftovers lists the person's calls whose effects outlast their access.
func (d *departure) leftovers(ctx context.Context) (done bool, err error) {
	if d.at.To == 0 { // the first page
		d.at.NoWayBack = true
	}
	found := map[string]admin.Leftover{}
	keyOwners := map[string]bool{}
	olderRoles := map[string]bool{} // where untraceable chains of sessions could have begun
	var rows service.PageLimit
	aliasOf := d.aliasFinder()
	operations := slices.AppendSeq(slices.Clone(signInOperations), maps.Keys(remedies))
	next, err := d.scan(ctx, operations, &rows, func(e *search.Event) {
		c := parseCall(e)
		d.at.Names.learn(c)
		if c.opensOlderSession() && len(olderRoles) < maxOlderRoles {
			olderRoles[c.text("roleArn")] = true
		}
		l := admin.Leftover{Time: timeOf(e), Region: string(e.Region), Operation: string(e.Name), What: c.identify(), EventID: string(e.ID)}
		key := l.Region + " " + l.Operation + " " + l.What
		if c.changesOnlyRoutineTags() {
			key = l.What // one row is enough for tagging and untagging
		}
		if l.Time.After(found[key].Time) {
			l.Remedy = d.remedy(c)
			if len(c.Resources) > 0 && !c.has("aliasName") {
				l.Alias = aliasOf(string(c.Resources[0].ARN))
			}
			if owner := d.deletedKeyOwner(c); owner != "" {
				keyOwners[owner] = true
			}
			d.r.View.ForgetReads()
		}
		d.at.NoWayBack = d.at.NoWayBack && !d.letsThemReturn(c, l.Remedy)
		if l.Remedy == "" {
			return
		}
		if _, isKnown := found[key]; !isKnown {
			rows.Take(l)
		}
		found[key] = l
	})
	d.noteDeletedKeys(keyOwners)
	if len(d.Missing(d.r.View, 0, 0)) > 0 {
		d.notChecked(missedRecords)
	}
	if len(olderRoles) > 0 {
		d.notChecked(olderSessions + " At that time they used " + strings.Join(slices.Sorted(maps.Keys(olderRoles)), ", ") + ".")
	}
	taken, omittedUntil := takeNewest(sortedValues(found), func(l admin.Leftover) time.Time { return l.Time }, d.at.To)
	d.out.NotEnded = taken
	d.at.To = max(next, omittedUntil)
	if d.at.To == 0 && d.who.User == nil && len(d.at.Names.Sessions) == 0 {
		d.notChecked("The searched records show no sign-in by this subject. If there was one, check the spelling and the issuer.")
	}
	d.at.NoWayBack = d.at.NoWayBack && len(olderRoles) == 0 && !slices.Contains(d.out.NotChecked, missedRecords) &&
		!slices.Contains(d.out.NotChecked, missedRegions)
	if d.at.To == 0 && d.at.NoWayBack {
		d.out.Ended = d.accessEnded(ctx)
	}
	return d.at.To == 0, err
}

// sortedValues returns a map's values in the order of their keys.
func sortedValues[T any](byKey map[string]T) (values []T) {
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		values = append(values, byKey[key])
	}
	return values
}

// remedy returns what ends the effect of a call, or "" if the report omits the call.
func (d *departure) remedy(c *call) string {
	general := remedies[string(c.Name)]
	if o, ok := omissions[string(c.Name)]; general == "" || (ok && o.applies(d, c)) {
		return ""
	}
	return cmp.Or(d.specificRemedy(c), general)
}

// specificRemedy returns better advice than the operation's for some calls, or "".
func (d *departure) specificRemedy(c *call) string {
	switch string(c.Name) {
	case "AssumeRole":
		if c.opensOlderSession() {
			return remedyOlderSession
		}
	case "RotateSecret":
		if c.isByUser() && !d.mayDescribeSecret(c) {
			return remedyOwnRotation
		}
	case "CreateAccessKey":
		return d.accessKeyRemedy(c)
	case "DeleteSecret":
		if _, isOwn := d.ownResource(c); isOwn && d.secretOf(c) == nil {
			return remedyDeletedValue
		}
	case "PutKeyPolicy":
		if share, isShare := c.request["share"].(map[string]any); isShare && share["remove"] != true {
			return remedyShare
		}
	case "CreateUser", "TagUser":
		if slices.ContainsFunc(c.tagKeys(), func(key string) bool { return strings.EqualFold(key, ownership.RunByTag) }) {
			return remedyHandOver
		}
	}
	if c.changesOnlyRoutineTags() {
		return remedyRoutineTags
	}
	return ""
}

// accessKeyRemedy is the remedy for an access key of a root user, a person or an application, or "".
func (d *departure) accessKeyRemedy(c *call) string {
	key, exists := d.r.View.AccessKey(c.text("accessKeyId"))
	if !exists {
		return ""
	}
	owner, isUser := d.r.View.Identity(key.UniqueID)
	switch {
	case key.Type == awstypes.PrincipalRoot:
		return remedyRootKey
	case isUser && owner.Path == awstypes.PeoplePath:
		return remedyPersonKey
	case !isUser || owner.Path != awstypes.AppPath:
		return ""
	case len(d.r.View.AccessKeys(key.Account, key.Type, key.UniqueID)) == 1:
		return remedyApplicationKey + ". " + ownership.RotateInstead
	}
	return remedyApplicationKey
}

// ownResource returns the first resource of a call, if it belongs to the caller's account.
func (d *departure) ownResource(c *call) (arn awstypes.ARN, ok bool) {
	if len(c.Resources) > 0 {
		arn, _ = awstypes.ParseARN(string(c.Resources[0].ARN))
	}
	return arn, arn.Account == d.r.Principal.Account
}

// secretOf returns the secret of a call, or nil if it no longer exists or belongs to another account.
func (d *departure) secretOf(c *call) *fsm.Secret {
	arn, isOwn := d.ownResource(c)
	if !isOwn {
		return nil
	}
	s, exists := d.r.View.Secret(arn.Account, arn.Region, secretName(string(c.Resources[0].ARN)))
	if !exists || s.ARN() != string(c.Resources[0].ARN) {
		return nil
	}
	return s
}

func (d *departure) mayDescribeSecret(c *call) bool {
	_, isOwn := d.ownResource(c)
	return isOwn && d.r.May("secretsmanager:DescribeSecret", string(c.Resources[0].ARN))
}
