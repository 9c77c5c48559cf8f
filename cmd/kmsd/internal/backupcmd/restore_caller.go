package backupcmd

import (
	"slices"

	"github.com/kmsd/kmsd/fsm"
)

// undoOnNode is the advice for a caller whom the rollback locks out.
const undoOnNode = "copy the undo file to a node, and restore it there with sudo, which needs no credential"

// isActive is false for the access key of a session, which every rollback ends.
func isActive(v *fsm.View, accessKeyID string) bool {
	key, ok := v.AccessKey(accessKeyID)
	return ok && key.Status == fsm.StatusActive
}

// changesPermissions reports whether the changes include an access key's user, one of its groups, or a
// managed policy of these. It is false for a root credential, which needs no policy.
func changesPermissions(changes []fsm.Change, live *fsm.View, accessKeyID string) bool {
	key, ok := live.AccessKey(accessKeyID)
	if !ok {
		return false
	}
	user, ok := live.Identity(key.UniqueID)
	if !ok {
		return false
	}
	arns := append([]string{user.ARN(), user.Boundary}, user.Attached...)
	for _, id := range user.Groups {
		if group, ok := live.Identity(id); ok {
			arns = append(append(arns, group.ARN()), group.Attached...)
		}
	}
	return slices.ContainsFunc(changes, func(c fsm.Change) bool { return slices.Contains(arns, c.Name) })
}

func (r *RestoreResult) printCallerWarning(w listWriter) {
	switch {
	case r.EndsOwnCredential && r.caller.SessionToken != "":
		w.printf("YOUR OWN CREDENTIAL WILL STOP WORKING, because it is a session. You can sign in again only with rights that the backup has.\n")
	case r.EndsOwnCredential:
		w.printf("YOUR OWN CREDENTIAL %s WILL STOP WORKING. If you have no other, run sudo kmsd root-credential reset on a node afterward.\n", r.caller.AccessKeyID)
	case r.ChangesOwnPermissions:
		w.printf("YOUR OWN PERMISSIONS ARE ROLLED BACK, because your user, or one of its groups or policies, has changed since the backup. You may be unable to undo the rollback with this credential.\n")
	}
}
