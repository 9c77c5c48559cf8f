package kmipapi

import (
	"context"
	"errors"
	"iter"
	"slices"

	"github.com/ovh/kmip-go"
	"github.com/ovh/kmip-go/payloads"

	"github.com/kmsd/kmsd/crypto"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
)

const (
	// maxLocated limits the IDs in a response, as §4.9 allows.
	maxLocated = 10_000
	// A search counts its work in steps, each about one comparison of attributes. After lightSteps it starts
	// over as heavy work, so that it cannot delay other reads. After maxSteps it fails.
	lightSteps = 50_000
	maxSteps   = 30_000_000
	// authorizationSteps is the least cost of deciding whether the caller may get an object.
	authorizationSteps = 30
	// policyStepsPerStep converts the steps of iam.Effort.
	policyStepsPerStep = 8
	// newestFirstProduct encrypts with the first key that it locates. Other clients get the oldest object
	// first, so that a new one does not shift their pages.
	newestFirstProduct = "scylladb"
)

var errTooMuchWork = failure(kmip.ResultReasonGeneralFailure, "The search is too expensive. Locate the object by its Name.")

// A search finds the objects of the caller's group that match a request.
type search struct {
	r             *service.Request
	group         fsm.KMIPGroup
	criteria      criteria
	offset, limit int
	// counts is set if the search continues after the limit, to report the number of all matches.
	counts      bool
	newestFirst bool
	// effort is that of the last authorization.
	effort iam.Effort
}

// matches are the result of a search.
type matches struct {
	ids   []string
	total int // including those before the offset
	// samples has one of the objects for each of their KMS keys, in a search by name.
	samples []*fsm.KMIPObject
}

func (m *matches) sample(o *fsm.KMIPObject) {
	if !slices.ContainsFunc(m.samples, func(s *fsm.KMIPObject) bool { return s.Key.KeyARN == o.Key.KeyARN }) {
		m.samples = append(m.samples, o)
	}
}

// checkKeys returns the error that a Get would have from KMS. pg_tde's library crashes when the Get after
// its Locate fails, and takes an empty result for a missing key.
func (m *matches) checkKeys(ctx context.Context, r *service.Request) error {
	for _, o := range m.samples {
		dataKey, err := r.KMS(o.Group.Account, o.Group.Region).Decrypt(ctx, keyContext(o.ARN()), o.Key.Blob)
		if err != nil {
			return err
		}
		crypto.Wipe(dataKey)
	}
	return nil
}

func locate(ctx context.Context, r *service.Request, in *request[payloads.LocateRequestPayload]) (*response, error) {
	s, err := newSearch(r, &in.payload)
	if err != nil {
		return nil, err
	}
	found, err := s.run(lightSteps)
	if errors.Is(err, errTooMuchWork) {
		found, err = service.Heavy(ctx, r, func() (matches, error) { return s.run(maxSteps) })
	}
	if err != nil {
		return nil, err
	}
	// The object may exist elsewhere. Other searches must succeed: MySQL lists each type of object when it starts.
	if found.total == 0 && s.criteria.name+s.criteria.id != "" && r.View.Stale() != nil {
		return nil, failure(kmip.ResultReasonItemNotFound, "No object has this name or ID.")
	}
	if err := found.checkKeys(ctx, r); err != nil {
		return nil, err
	}
	out := &payloads.LocateResponsePayload{UniqueIdentifier: found.ids}
	if found.total > s.offset+len(found.ids) {
		out.LocatedItems = new(int32(found.total))
	}
	return respond(in.version, out), nil
}

func newSearch(r *service.Request, in *payloads.LocateRequestPayload) (*search, error) {
	if in.MaximumItems < 0 || in.OffsetItems < 0 {
		return nil, invalidField("Maximum Items and Offset Items cannot be negative.")
	}
	c, err := newCriteria(in)
	s := &search{r: r, group: callerGroup(r), criteria: c, offset: int(in.OffsetItems), limit: int(in.MaximumItems)}
	if s.limit == 0 || s.limit > maxLocated {
		s.limit, s.counts = maxLocated, true
	}
	if client := r.KMIPClient(); client != nil {
		s.newestFirst = client.Product == newestFirstProduct
	}
	return s, err
}

// candidates yields the objects that the criteria's ID or name leave.
func (s *search) candidates() iter.Seq2[string, *fsm.KMIPObject] {
	if s.criteria.id == "" && !s.criteria.hopeless && s.group.Name != "" {
		selection := fsm.KMIPSelection{Group: s.group.Name, Region: s.group.Region, Name: s.criteria.name}
		if s.newestFirst {
			return s.r.View.KMIPObjectsBackward(s.group.Account, selection)
		}
		return s.r.View.KMIPObjects(s.group.Account, selection, "")
	}
	return func(yield func(string, *fsm.KMIPObject) bool) {
		if o, ok := s.r.View.KMIPObject(s.group, s.criteria.id); ok && !o.Destroyed() && !s.criteria.hopeless {
			yield("", o)
		}
	}
}

// run returns errTooMuchWork instead of an incomplete result.
func (s *search) run(steps int) (found matches, err error) {
	o := objectAt(s.r, new(fsm.KMIPObject))
	for _, record := range s.candidates() {
		if steps < 0 {
			return matches{}, errTooMuchWork
		}
		o.KMIPObject = *record
		if !s.criteria.match(o, &steps) {
			continue
		}
		if allowed, err := s.mayGet(record, &steps); err != nil {
			return matches{}, err
		} else if !allowed {
			continue
		}
		if found.total++; found.total > s.offset && len(found.ids) < s.limit {
			if err := s.r.CheckCommitted(record.ModIndex); err != nil { // the client may encrypt with it
				return matches{}, err
			}
			found.ids = append(found.ids, record.ID)
			if s.criteria.name != "" {
				found.sample(record)
			}
		}
		if len(found.ids) == s.limit && !s.counts {
			break
		}
	}
	return found, nil
}

// mayGet reports whether the caller has kmip:Get on an object. Percona's MySQL gets every object that
// Locate shows, and its older keyring does not start if one fails. It subtracts the work from steps.
func (s *search) mayGet(o *fsm.KMIPObject, steps *int) (bool, error) {
	_, err := s.r.Authorize(service.Permission{
		Action: "kmip:Get", ResourceTraits: objectTraits, Resource: service.Resource{ARN: o.ARN()}, Effort: &s.effort,
	})
	*steps -= max(authorizationSteps, s.effort.Steps/policyStepsPerStep)
	if refusal, ok := errors.AsType[*awstypes.Error](err); ok && refusal.Code == awstypes.CodeAccessDenied {
		return false, nil
	}
	return err == nil, err
}
