package inventory

import (
	"context"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/deadline"
	"github.com/kmsd/kmsd/wire/admin"
	"github.com/kmsd/kmsd/wire/apis/ownership"
)

const (
	deadlinesPerKind = 100
	// deadlineCallsPerSecond limits each operation for an account, on each node.
	deadlineCallsPerSecond = 20
)

// DeadlineOperations returns the descriptors of the operations that show an account its deadlines.
func DeadlineOperations(refusals *deadline.Refusals) []*service.Operation {
	describe := func(declared admin.Op[admin.GetDeadlinesRequest, admin.GetDeadlinesResponse], action string, examine func(*deadlineSearch) error) *service.Operation {
		return service.Op[admin.GetDeadlinesRequest, admin.GetDeadlinesResponse]{
			Identity: action, Rate: deadlineCallsPerSecond, Searches: true,
			Read: func(ctx context.Context, r *service.Request, _ *admin.GetDeadlinesRequest) (*admin.GetDeadlinesResponse, error) {
				s, err := newDeadlineSearch(ctx, r, refusals)
				if err != nil {
					return nil, err
				}
				if err := examine(s); err != nil {
					return nil, err
				}
				return s.response(), nil
			},
		}.Serve(declared)
	}
	return []*service.Operation{
		describe(admin.GetKeyDeadlines, "kms:ListKeys", (*deadlineSearch).keys),
		describe(admin.GetSecretDeadlines, "secretsmanager:ListSecrets", (*deadlineSearch).secrets),
		describe(admin.GetParameterDeadlines, "ssm:DescribeParameters", (*deadlineSearch).parameters),
	}
}

// A deadlineSearch gives a Finder the facts that the caller may read.
type deadlineSearch struct {
	r       *service.Request
	finder  deadline.Finder
	denied  map[string][]string
	partial bool
}

func newDeadlineSearch(ctx context.Context, r *service.Request, refusals *deadline.Refusals) (*deadlineSearch, error) {
	s := &deadlineSearch{r: r, denied: map[string][]string{}}
	s.finder = deadline.Finder{Now: r.Now, Limit: deadlinesPerKind, LastRefused: refusals.Lookup(ctx, r.Now)}
	maySeeCalls, err := r.Permission("cloudtrail", "LookupEvents").InRegion(r.Region)
	if !maySeeCalls {
		s.finder.LastRefused = func(use service.RefusedUse) int64 {
			s.deny("cloudtrail:LookupEvents", use.Kind)
			return 0
		}
	}
	return s, err
}

// deny notes that some kinds may be incomplete because the caller lacks an action.
func (s *deadlineSearch) deny(action string, kinds ...string) {
	for _, kind := range kinds {
		if !slices.Contains(s.denied[kind], action) {
			s.denied[kind] = append(s.denied[kind], action)
		}
	}
}

func (s *deadlineSearch) keys() error {
	k := newReader(s.r)
	s.finder.PrefixOf = func(string) string {
		if names, _ := k.aliases(); len(names) > 0 {
			return ownership.Directory(names[0])
		}
		return ""
	}
	for ids := range k.idsAfter("") {
		for range k.visit(ids) {
			s.partial = k.work >= batchWork
			if s.partial {
				break
			}
			s.key(k)
		}
		if s.partial || k.err != nil {
			break
		}
	}
	s.finder.AddPrefixes()
	s.addAliases(k)
	return k.err
}

// key examines the reader's current key.
func (s *deadlineSearch) key(k *reader) {
	if !k.may(describeKey) {
		s.deny(describeKey.action(),
			admin.DeadlineKeyDeletion, admin.DeadlineMaterialMissing, admin.DeadlineMaterialExpiry, admin.DeadlineKeyRotation)
		return
	}
	lastUsed, _, ok := k.lastUse()
	if !ok {
		s.deny(getKeyLastUsage.action(), admin.DeadlineKeyDeletion, admin.DeadlineMaterialMissing)
	} else if lastUsed == 0 {
		lastUsed = s.finder.LastStored(s.r.View, &k.key)
	}
	s.finder.Key(&k.key, lastUsed)
	if k.may(getKeyRotationStatus) {
		s.finder.KeyRotation(&k.key)
	} else {
		s.deny(getKeyRotationStatus.action(), admin.DeadlineKeyRotation)
	}
}

func (s *deadlineSearch) addAliases(k *reader) {
	for _, group := range s.finder.Found {
		var ids []string
		for _, d := range group.Urgent {
			ids = append(ids, d.Name)
		}
		for i := range k.visit(ids) {
			if names, _ := k.aliases(); len(names) > 0 {
				group.Urgent[i].Alias = names[0]
			}
		}
	}
}

func (s *deadlineSearch) secrets() error {
	s.finder.PrefixOf = func(name string) string { return name[:strings.LastIndexByte(name, '/')+1] }
	for _, secret := range s.r.View.Secrets(s.r.Principal.Account, s.r.Region, fsm.SecretsByName, "", false) {
		s.finder.Secret(s.r.View, secret)
	}
	s.finder.AddPrefixes()
	return nil
}

func (s *deadlineSearch) parameters() error {
	for parameter := range s.r.View.Parameters(s.r.Principal.Account, s.r.Region, "", "") {
		s.finder.Parameter(parameter)
	}
	return nil
}

func (s *deadlineSearch) response() *admin.GetDeadlinesResponse {
	out := &admin.GetDeadlinesResponse{Deadlines: []admin.Deadline{}, Counts: map[string]int{}, Denied: s.denied, Partial: s.partial}
	for _, kind := range deadline.Kinds {
		if group, ok := s.finder.Found[kind]; ok {
			out.Deadlines = append(out.Deadlines, group.Urgent...)
			out.Counts[kind] = group.Count
		}
	}
	return out
}
