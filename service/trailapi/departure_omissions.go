package trailapi

import (
	"path"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
)

// An omission leaves some calls of an operation that has a remedy out of the report.
type omission struct {
	// reason says why those calls give nobody any access.
	reason string
	// applies decides by what the call did, or by the current state. It must not rely on a name, a tag or another mark
	// that a thief could copy from a routine call.
	applies func(*departure, *call) bool
}

// omissions are by operation. Whether an access key, a grant, a user or a scheduled deletion still exists, or a key
// is still disabled or without rotation, is no secret from the caller, who can search for its end.
var omissions = map[string]omission{
	"AssumeRole":          {"The session has expired, or ends with the person.", (*departure).sessionEnds},
	"CreateAccessKey":     {"The access key is deleted, or is the user's own and ends with their others.", (*departure).accessKeyEnds},
	"UpdateAccessKey":     {"The call deactivated the access key, or the key ends as for CreateAccessKey.", (*departure).activationEnds},
	"UntagUser":           {"The user, who has since been deleted, untagged themselves, as in accepting an invitation.", (*departure).isOnDeletedSelf},
	"CreateGrant":         {"The grant no longer exists.", (*departure).grantHasEnded},
	"ScheduleKeyDeletion": {"The key is gone, or its deletion was canceled.", (*departure).keyDeletionHasEnded},
	"DisableKey":          {"The key is gone, or is enabled again.", (*departure).keyIsEnabled},
	"DisableKeyRotation":  {"The key is gone, or its rotation is on again.", (*departure).keyRotates},
	"DeleteSecret":        {"The secret was restored, with its policy and tags.", (*departure).secretIsRestored},
	"RotateSecret":        {"The rotation is off, or is the built-in one, which is among the dependents of its user.", (*departure).rotationEnds},
	"CreateKey":           {"The key has new material and the default policy, and no tag.", lacks("policy", "tags", "customKeyStoreId")},
	"CreateSecret":        {"The secret is new, and has the default key and no tag or replica.", lacks("kmsKeyId", "tags", "addReplicaRegions")},
	"UpdateSecret":        {"The secret keeps its key. Any new value is among those that they know.", lacks("kmsKeyId")},
	"PutParameter":        {"The parameter is new, and has the default key and no tag or policy.", lacks("overwrite", "keyId", "tags", "policies")},
	"UpdateSecretVersionStage": {"The built-in rotation made the call, for a value that it generated.",
		func(_ *departure, c *call) bool { return c.Caller.InvokedBy != nil }},
}

// lacks selects the calls whose recorded request has none of some members.
func lacks(members ...string) func(*departure, *call) bool {
	return func(_ *departure, c *call) bool { return c.request != nil && !c.has(members...) }
}

func (d *departure) sessionEnds(c *call) bool {
	expires, err := time.Parse(recordTimeLayout, c.text("expiration"))
	if err != nil || expires.UnixMilli() <= d.r.Now {
		return true
	}
	user, _ := awstypes.ParseARN(string(c.Caller.Person.UserARN))
	userPath, isUser := strings.CutPrefix(user.Resource, "user")
	outlivesUser := isUser && !strings.HasPrefix(userPath, awstypes.PeoplePath)
	return !outlivesUser && !c.opensOlderSession()
}

func (d *departure) accessKeyEnds(c *call) bool {
	key, exists := d.r.View.AccessKey(c.text("accessKeyId"))
	return !exists || key.UniqueID == string(c.Caller.Person.UserID)
}

func (d *departure) activationEnds(c *call) bool { return !c.enablesAccessKey() || d.accessKeyEnds(c) }

func (d *departure) isOnDeletedSelf(c *call) bool {
	_, exists := d.r.View.Identity(string(c.Caller.ID))
	return c.isByUser() && !exists && strings.EqualFold(c.text("userName"), string(c.Caller.UserName))
}

func (d *departure) grantHasEnded(c *call) bool {
	key, isOwn := d.ownResource(c)
	if !isOwn {
		return false
	}
	_, exists := d.r.View.Grant(key.Region, path.Base(key.Resource), c.text("grantId"))
	return !exists
}

// keyIsGoneOr reports whether the key of a call belongs to the caller's account, and is gone or meets a condition.
func (d *departure) keyIsGoneOr(c *call, condition func(*fsm.Key) bool) bool {
	arn, isOwn := d.ownResource(c)
	if !isOwn {
		return false
	}
	key, exists := d.r.View.Key(arn.Region, path.Base(arn.Resource))
	return !exists || condition(key)
}

func (d *departure) keyDeletionHasEnded(c *call) bool {
	return d.keyIsGoneOr(c, func(key *fsm.Key) bool {
		return key.State != awstypes.PendingDeletion && key.State != awstypes.PendingReplicaDeletion
	})
}

func (d *departure) keyIsEnabled(c *call) bool {
	return d.keyIsGoneOr(c, func(key *fsm.Key) bool { return key.State == awstypes.Enabled })
}

func (d *departure) keyRotates(c *call) bool {
	return d.keyIsGoneOr(c, func(key *fsm.Key) bool { return key.RotationPeriod != 0 })
}

func (d *departure) secretIsRestored(c *call) bool {
	s := d.secretOf(c)
	return s != nil && s.Deleted == 0
}

// rotationEnds applies only to a user's own call, because a rotation that a role session has scheduled acts as the role.
func (d *departure) rotationEnds(c *call) bool {
	if !c.isByUser() || !d.mayDescribeSecret(c) {
		return false
	}
	s := d.secretOf(c)
	return s == nil || s.Rotation == nil || !s.Rotation.Enabled || s.Rotation.Caller != nil
}
