package trailapi

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/apis/ownership"
	"github.com/kmsd/kmsd/kms"
	"github.com/kmsd/kmsd/trail"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	olderSessions = "Role sessions that they chained before cluster version 13 name no person, and are not ended. " +
		"If there may be any, an operator runs kmsd account revoke-sessions."
	// recordTimeLayout is how a record's response has a time, in UTC.
	recordTimeLayout = "Jan 2, 2006, 3:04:05 PM"
	// maxOlderRoles limits the roles that a page names after olderSessions.
	maxOlderRoles = 100
)

var roleOperations = []string{"AssumeRole", "AssumeRoleWithWebIdentity", "AssumeRoleWithSAML"}

// leftovers lists the person's calls whose effects outlast their access.
func (d *departure) leftovers(ctx context.Context) (done bool, err error) {
	found := map[string]admin.Leftover{}
	keyOwners := map[string]bool{}
	olderRoles := map[string]bool{} // where untraceable chains of sessions could have begun
	next, err := d.scan(ctx, slices.AppendSeq(slices.Clone(roleOperations), maps.Keys(remedies)), func(e *trail.Event) {
		c := parseCall(e)
		d.at.Names.learn(c)
		if c.opensOlderSession() && len(olderRoles) < maxOlderRoles {
			olderRoles[c.text("roleArn")] = true
		}
		l := admin.Leftover{Time: timeOf(e), Region: string(e.Region), Operation: string(e.Name), What: c.identify(), EventID: string(e.ID)}
		key := l.Region + " " + l.Operation + " " + l.What
		if l.Time.After(found[key].Time) {
			l.Remedy = d.remedy(c)
			if owner := d.deletedKeyOwner(c); owner != "" {
				keyOwners[owner] = true
			}
			d.r.View.ForgetReads()
		}
		if l.Remedy != "" {
			found[key] = l
		}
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
	return d.at.To == 0, err
}

// sortedValues returns a map's values in the order of their keys.
func sortedValues[T any](byKey map[string]T) (values []T) {
	for _, key := range slices.Sorted(maps.Keys(byKey)) {
		values = append(values, byKey[key])
	}
	return values
}

// remedy returns what ends the effect of a call, or "" if nothing remains. Whether an access key, a grant or a
// scheduled deletion still exists is no secret from the caller, who can search for its end.
func (d *departure) remedy(c *call) string {
	switch string(c.Name) {
	case "AssumeRole":
		return d.sessionRemedy(c)
	case "RotateSecret":
		if string(c.Caller.Type) == string(kms.PrincipalUser) {
			return d.rotationRemedy(c)
		}
	case "CreateAccessKey":
		return d.accessKeyRemedy(c)
	case "CreateGrant":
		if key, isOwn := d.ownResource(c); isOwn {
			if _, exists := d.r.View.Grant(key.Region, path.Base(key.Resource), c.text("grantId")); !exists {
				return ""
			}
		}
	case "ScheduleKeyDeletion", "DeleteSecret":
		if !d.isPendingDeletion(c) {
			return ""
		}
	case "PutKeyPolicy":
		if share, isShare := c.request["share"].(map[string]any); isShare && share["remove"] != true {
			return remedyShare
		}
	case "TagResource": // this tag hands a key to a team
		if !c.hasTag(ownership.Tag) {
			return ""
		}
	case "CreateUser", "TagUser": // this one hands over an application
		if !c.hasTag(ownership.RunByTag) {
			return ""
		}
	case "CreateKey":
		if c.request != nil && c.request["policy"] == nil {
			return ""
		}
	}
	return remedies[string(c.Name)]
}

// accessKeyRemedy is the remedy for an access key that was created for another user, and still exists.
func (d *departure) accessKeyRemedy(c *call) string {
	key, exists := d.r.View.AccessKey(c.text("accessKeyId"))
	if !exists || key.UniqueID == string(c.Caller.Person.UserID) { // a user's own keys end with the user
		return ""
	}
	owner, isUser := d.r.View.Identity(key.UniqueID)
	switch {
	case key.Type == kms.PrincipalRoot:
		return remedyRootKey
	case isUser && owner.Path == kms.PeoplePath:
		return remedyPersonKey
	case !isUser || owner.Path != kms.AppPath:
		return remedies["CreateAccessKey"]
	case len(d.r.View.AccessKeys(key.Account, key.Type, key.UniqueID)) == 1:
		return remedyApplicationKey + ". " + ownership.RotateInstead
	}
	return remedyApplicationKey
}

// isPendingDeletion reports whether the key or secret of a call can still be saved from its deletion.
func (d *departure) isPendingDeletion(c *call) bool {
	arn, isOwn := d.ownResource(c)
	switch {
	case !isOwn:
		return arn.Account != "" // the state of another account's secret is unknown
	case arn.Service == "kms":
		key, exists := d.r.View.Key(arn.Region, path.Base(arn.Resource))
		return exists && (key.State == kms.PendingDeletion || key.State == kms.PendingReplicaDeletion)
	}
	s, exists := d.r.View.Secret(arn.Account, arn.Region, secretName(string(c.Resources[0].ARN)))
	return exists && s.ARN() == string(c.Resources[0].ARN) && s.Deleted != 0
}

// ownResource returns the first resource of a call, if it belongs to the caller's account.
func (d *departure) ownResource(c *call) (arn kms.ARN, ok bool) {
	if len(c.Resources) > 0 {
		arn, _ = kms.ParseARN(string(c.Resources[0].ARN))
	}
	return arn, arn.Account == d.r.Principal.Account
}

// sessionRemedy is the remedy for an unexpired role session that does not end with its person.
func (d *departure) sessionRemedy(c *call) string {
	expires, err := time.Parse(recordTimeLayout, c.text("expiration"))
	user, _ := kms.ParseARN(string(c.Caller.Person.UserARN))
	userPath, isUser := strings.CutPrefix(user.Resource, "user")
	switch {
	case err != nil || expires.UnixMilli() <= d.r.Now:
		return ""
	case c.opensOlderSession():
		return remedyOlderSession
	case isUser && !strings.HasPrefix(userPath, kms.PeoplePath):
		return remedyOtherPath
	}
	return ""
}

// rotationRemedy is the remedy for a rotation that a user scheduled without assuming a role.
func (d *departure) rotationRemedy(c *call) string {
	arn, isOwn := d.ownResource(c)
	if !isOwn || !d.r.May("secretsmanager:DescribeSecret", string(c.Resources[0].ARN)) {
		return remedyOwnRotation
	}
	s, ok := d.r.View.Secret(arn.Account, arn.Region, secretName(string(c.Resources[0].ARN)))
	if ok && s.Rotation != nil && s.Rotation.Enabled && s.Rotation.Caller == nil {
		return remedies["RotateSecret"]
	}
	return "" // the built-in function is among the dependents while it acts as the user
}

// A call is an event with its decoded request and response.
type call struct {
	*trail.Event
	request, response map[string]any
}

func parseCall(e *trail.Event) *call {
	c := &call{Event: e}
	_ = json.Unmarshal(e.Parameters, &c.request) // either may be absent
	_ = json.Unmarshal(e.Response, &c.response)
	return c
}

func (c *call) hasTag(key string) bool {
	return strings.Contains(strings.ToLower(string(c.Parameters)), `"`+key+`"`)
}

func (c *call) opensOlderSession() bool {
	return slices.Contains(roleOperations, string(c.Name)) && c.response["kmsdNamesPerson"] == nil
}

// identify says what the call concerned.
func (c *call) identify() string {
	if string(c.Name) == "AssumeRole" {
		return fmt.Sprintf("%s, %s, until %s UTC", findText(c.response, "arn"), c.text("accessKeyId"), c.text("expiration"))
	}
	var parts []string
	for _, name := range identifiers {
		if text := c.text(name); text != "" && !slices.Contains(parts, text) {
			parts = append(parts, text)
		}
	}
	return cmp.Or(strings.Join(slices.Concat(parts, c.sharedWith(), c.recipients()), ", "), "-")
}

// recipients returns the public keys to which the call had backups encrypted.
func (c *call) recipients() []string {
	var in struct {
		Recipient  string
		Recipients []string
	}
	isChange := string(c.Name) == "SetBackupRecipients" || string(c.Name) == "SetRecoveryRecipient"
	if !isChange || json.Unmarshal(c.Parameters, &in) != nil {
		return nil
	}
	return append(in.Recipients, strings.Fields(in.Recipient)...)
}

// sharedWith names those with whom the call has shared a key.
func (c *call) sharedWith() (names []string) {
	share, _ := c.request["share"].(map[string]any)
	holders, _ := share["who"].([]any)
	for _, holder := range holders {
		who, _ := holder.(map[string]any)
		names = append(names, findText(who, "kind")+" "+findText(who, "name"))
	}
	return names
}

// text returns a string of the request or the response, also from within one of their objects.
func (c *call) text(name string) string {
	return cmp.Or(findText(c.request, name), findText(c.response, name))
}

func findText(object map[string]any, name string) string {
	text, _ := object[name].(string)
	for _, value := range object {
		if inner, ok := value.(map[string]any); ok && text == "" {
			text, _ = inner[name].(string)
		}
	}
	return text
}
