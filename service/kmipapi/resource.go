package kmipapi

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
	"uuid"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

var objectTraits = service.ResourceTraits{
	Type: &service.ResourceType{Service: serviceName, Find: findByARN, NotFound: errNoObject, KeyUse: keyUse},
}

func groupOf(c *fsm.KMIPClient) fsm.KMIPGroup {
	return fsm.KMIPGroup{Account: c.Account, Region: c.Region, Name: c.Group}
}

// callerGroup returns the only group that the caller can see. Other callers than clients, which only
// explanations make up, get a group that cannot exist.
func callerGroup(r *service.Request) fsm.KMIPGroup {
	if c := r.KMIPClient(); c != nil {
		return groupOf(c)
	}
	return fsm.KMIPGroup{Account: r.Principal.Account, Region: r.Region}
}

// find looks up an object. Text that no object can have as its ID stays out of the ARN.
func find(r *service.Request, g fsm.KMIPGroup, id string) service.Resource {
	if !fsm.ValidKMIPName(id) {
		return service.Resource{ARN: g.ObjectARN("invalid"), Missing: true}
	}
	o, ok := r.View.KMIPObject(g, id)
	return service.Resource{ARN: g.ObjectARN(id), Missing: !ok, Record: o}
}

// findByARN serves explanations. Clients name objects only by ID.
func findByARN(r *service.Request, arn string) service.Resource {
	parsed, _ := awstypes.ParseARN(arn)
	path, isObject := strings.CutPrefix(parsed.Resource, "object/")
	group, id, _ := strings.Cut(path, "/")
	res := find(r, fsm.KMIPGroup{Account: parsed.Account, Region: parsed.Region, Name: group}, id)
	if !isObject || res.ARN != arn {
		return service.Resource{ARN: arn, Missing: true}
	}
	return res
}

func onObject[P any](r *service.Request, in *request[P]) service.Resource {
	return find(r, callerGroup(r), in.id)
}

func onNewObject[P any](r *service.Request, _ *request[P]) service.Resource {
	return service.Resource{ARN: callerGroup(r).ObjectARN(newID(r, 0)), Missing: true}
}

func onGroup[P any](r *service.Request, _ *request[P]) service.Resource {
	return service.Resource{ARN: callerGroup(r).ObjectARN("*")}
}

// newID returns the ID of the nth object that a call creates. It derives from the random request ID, so
// that the call is authorized on the ARN that the object gets, in every attempt.
func newID(r *service.Request, n int) string {
	b := sha256.Sum256(fmt.Appendf(nil, "kmsd/kmip-object/v1/%d/%s", n, r.RequestID))
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return uuid.UUID(b[:16]).String()
}

// An object is a private copy of a record, at the time of a call.
type object struct {
	fsm.KMIPObject
	now int64 // milliseconds since 1970
	// trusted is now, without a jump of the clocks that the cluster has not followed.
	trusted int64
}

func objectAt(r *service.Request, record *fsm.KMIPObject) *object {
	now := max(r.Now, r.View.Time())
	return &object{*record, now, min(now, r.View.Time()+time.Hour.Milliseconds())}
}

// objectOf returns the object that the call names, which may be destroyed.
func objectOf(r *service.Request) *object { return objectAt(r, r.Resource.Record.(*fsm.KMIPObject)) }

// liveObjectOf is like objectOf, but fails for a destroyed object.
func liveObjectOf(r *service.Request) (*object, error) {
	o := objectOf(r)
	if o.Destroyed() {
		return nil, errDestroyed
	}
	return o, nil
}

// saved returns the command that stores the changes to the object's metadata. A state never
// goes back, so it is stored as of the trusted time.
func (o *object) saved() fsm.SetKMIPMetadata {
	then := object{KMIPObject: o.KMIPObject, now: o.trusted}
	o.Metadata.State, o.Metadata.Changed = uint32(then.state()), o.now
	return fsm.SetKMIPMetadata{Group: o.Group, ID: o.ID, Metadata: o.Metadata}
}

// savedUnmetered is like saved, for changes of a bounded size that must succeed under a full quota.
func (o *object) savedUnmetered() fsm.SetKMIPMetadata {
	command := o.saved()
	command.Unmetered = true
	return command
}
