package iamapi

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/pagetoken"
	"github.com/kmsd/kmsd/service"
	wire "github.com/kmsd/kmsd/wire/iam"
)

// pager holds the pagination parameters of a list request.
type pager struct {
	list     string // the operation and what it lists; markers are bound to this
	marker   *string
	maxItems *int
}

func (p pager) binding() pagetoken.Binding { return pagetoken.Bind("kmsd/iam-marker/v1\x00" + p.list) }

// after returns the cursor that the page follows, or "" for the first page. Errors:
// ValidationException.
func (p pager) after() (string, error) {
	last, ok := p.binding().Position(p.marker)
	if !ok {
		return "", invalid("Invalid Marker.")
	}
	return last, nil
}

// defaultItems is the page size if the request does not set MaxItems.
const defaultItems = 100

func (p pager) limit() int {
	if p.maxItems == nil {
		return defaultItems
	}
	return *p.maxItems
}

// end returns IsTruncated and Marker for a page whose last element has the cursor last.
func (p pager) end(more bool, last string) (*bool, *string) {
	if !more {
		return &more, nil
	}
	return &more, p.binding().Token(last)
}

// record adds the pagination parameters to the audit record.
func (p pager) record(params *audit.Params) {
	params.OptString("marker", p.marker)
	audit.OptInt(params, "maxItems", p.maxItems)
}

// listed is one page of a list, with its elements rendered for the response.
type listed[T any] struct {
	items     []T
	truncated *bool
	marker    *string
}

// only returns the items of one type, for a response that has a list for each type.
func only[T any](items []any) (out []T) {
	for _, item := range items {
		if t, ok := item.(T); ok {
			out = append(out, t)
		}
	}
	return out
}

// pageOf returns one page of a short list, given all its elements. cursor returns an element's sort
// key, which must be unique and may contain only data that the caller can see.
func pageOf[E, T any](p pager, all []E, cursor func(E) string, show func(E) T) (listed[T], error) {
	after, err := p.after()
	if err != nil {
		return listed[T]{}, err
	}
	all = slices.Clone(all)
	slices.SortFunc(all, func(a, b E) int { return cmp.Compare(cursor(a), cursor(b)) })
	all = slices.DeleteFunc(all, func(e E) bool { return after != "" && cursor(e) <= after })
	return scan(p, func(string, int) ([]E, bool) { return all, false }, cursor, everything, show)
}

func everything[E any](E) bool { return true }

// A source returns the elements of a list that follow a cursor, in cursor order, and reports
// whether more follow. A cursor is an element's unique sort key.
type source[E any] func(after string, limit int) ([]E, bool)

// scan returns one page of the elements of a source for which keep is true. It builds every IAM
// page. A page ends at its item limit or at service.PageBytes, so show must return the element as
// it appears in the response, and must have no side effects.
func scan[E, T any](p pager, next source[E], cursor func(E) string, keep func(E) bool, show func(E) T) (listed[T], error) {
	after, err := p.after()
	if err != nil {
		return listed[T]{}, err
	}
	out := listed[T]{items: []T{}}
	var budget service.PageLimit
	for last, more := "", true; more; {
		var found []E
		found, more = next(after, p.limit())
		for _, e := range found {
			after = cursor(e)
			if !keep(e) {
				continue
			}
			item := show(e)
			fits := budget.Take(item)
			if !fits || len(out.items) == p.limit() {
				out.truncated, out.marker = p.end(true, last)
				return out, nil
			}
			out.items, last = append(out.items, item), after
		}
	}
	out.truncated, out.marker = p.end(false, "")
	return out, nil
}

// identityPage lists the identities from next whose path starts with prefix, ordered by their
// lowercase names.
func identityPage[T any](p pager, prefix string, next source[*fsm.Identity], show func(*fsm.Identity) T) (listed[T], error) {
	under := func(i *fsm.Identity) bool { return strings.HasPrefix(i.Path, prefix) }
	return scan(p, next, nameKey, under, show)
}

// rolePage lists the roles whose path starts with prefix.
func rolePage(r *service.Request, p pager, prefix string) (listed[wire.Role], error) {
	var failed error
	page, err := identityPage(p, prefix, all(r, fsm.KindRole), func(i *fsm.Identity) wire.Role {
		role, err := shownRole(r, i, storedTrustPolicy(r, i))
		if err != nil {
			failed = err
			return wire.Role{}
		}
		return *role
	})
	return page, cmp.Or(err, failed)
}

// A section is one part of a list that has several kinds of elements. Its prefix begins its own
// cursors and no other section's. The source sees the cursors without the prefix.
type section[E any] struct {
	prefix string
	next   source[E]
}

// chain makes one source of sections in the order of their prefixes.
func chain[E any](sections []section[E]) source[E] {
	return func(after string, limit int) ([]E, bool) {
		for i, s := range sections {
			inside, here := strings.CutPrefix(after, s.prefix)
			if !here && after > s.prefix {
				continue
			}
			if !here {
				inside = ""
			}
			last := i == len(sections)-1
			if found, more := s.next(inside, limit); more || last || len(found) > 0 {
				return found, more || !last
			}
		}
		return nil, false
	}
}

// all returns the source of the account's identities of one kind, for identityPage.
func all(r *service.Request, kind fsm.IdentityKind) source[*fsm.Identity] {
	return func(after string, limit int) ([]*fsm.Identity, bool) {
		return r.View.Identities(r.Principal.Account, kind, after, limit)
	}
}

// maxCursor limits the bytes that a tag key contributes to its cursor, so that a marker stays
// within the 320 characters that the API model allows.
const maxCursor = 200

// tagCursor returns a tag's cursor in a list of tags, which is its key.
func tagCursor(t fsm.Tag) string {
	if len(t.Key) <= maxCursor {
		return t.Key
	}
	sum := sha256.Sum256([]byte(t.Key))
	return t.Key[:maxCursor] + "\x00" + string(sum[:8])
}

func tagPage(p pager, tags []fsm.Tag) (listed[wire.Tag], error) {
	return pageOf(p, tags, tagCursor, func(t fsm.Tag) wire.Tag { return wire.Tag{Key: t.Key, Value: t.Value} })
}

// nameKey and policyKey return the cursors of identities and managed policies in their lists.
func nameKey(i *fsm.Identity) string { return strings.ToLower(i.Name) }

func policyKey(p *fsm.ManagedPolicy) string { return strings.ToLower(p.Name) }
