package trailapi

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// maxKeyOwners limits the owners of deleted access keys that a page names.
const maxKeyOwners = 200

// deletedKeyOwner returns the name of another user for whom a call has created or activated an access key that no longer
// exists, or "". The role sessions and grants that were made with such a key outlive it, and appear only in the
// report on that user.
func (d *departure) deletedKeyOwner(c *call) string {
	if !c.enablesAccessKey() {
		return ""
	}
	owner := c.text("userName")
	person, _ := awstypes.ParseARN(string(c.Caller.Person.UserARN))
	isOwn := person.Account == d.r.Principal.Account && strings.EqualFold(path.Base(person.Resource), owner)
	if _, exists := d.r.View.AccessKey(c.text("accessKeyId")); exists || isOwn {
		return ""
	}
	return owner
}

// noteDeletedKeys points to the reports on the owners that deletedKeyOwner has found.
func (d *departure) noteDeletedKeys(owners map[string]bool) {
	names := slices.Sorted(maps.Keys(owners))
	if len(names) == 0 {
		return
	}
	if more := len(names) - maxKeyOwners; more > 0 {
		names = append(names[:maxKeyOwners], fmt.Sprintf("and %d more, which kmsd audit search --operation CreateAccessKey shows", more))
	}
	d.notChecked("Access keys that they created or activated have been deleted, but role sessions and grants outlive a key. " +
		"Run kmsd user report NAME for: " + strings.Join(names, ", ") + ".")
}
