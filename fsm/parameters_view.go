package fsm

import (
	"iter"
	"strconv"
	"strings"
)

// Parameter returns a parameter of any account.
func (v *View) Parameter(id ParameterID) (*Parameter, bool) {
	p, ok := v.get(tableParameters, id.Account, id.Region, id.Path).(*Parameter)
	if !ok || p.ParameterID != id { // a slash in an argument must not lead to another parameter
		return nil, false
	}
	return p, true
}

// ParameterVersion returns a version of a parameter from the same View. The read set and MaxIndex do
// not change, because the parameter's record stands for its versions.
func (v *View) ParameterVersion(p *Parameter, number int64) (*ParameterVersion, bool) {
	return v.root.parameterVersion(p.ParameterID, number)
}

func (r *root) parameterVersion(id ParameterID, number int64) (*ParameterVersion, bool) {
	var buf idBuffer
	seeded := appendVersionNumber(r.seeded(buf[:0], id.Account, id.Region, id.Path), number)
	rec, _, _ := r.find(r.tables[tableParameterVersions], seeded)
	version, ok := rec.(*ParameterVersion)
	return version, ok
}

func appendVersionNumber(dst []byte, number int64) []byte {
	return strconv.AppendInt(append(dst, ':'), number, 10)
}

// Parameters yields an account's parameters in a Region whose paths begin with prefix and follow
// after, in the order of their paths. It visits no other parameter, except one to find the end.
func (v *View) Parameters(account, region, prefix, after string) iter.Seq[*Parameter] {
	return v.parametersIn(parametersByPath, account+"/"+region, prefix, after)
}

// ChildParameters is like Parameters, but yields only the parameters directly below parent, which is
// empty or ends with a slash.
func (v *View) ChildParameters(account, region, parent, after string) iter.Seq[*Parameter] {
	if after != "" {
		after = parentKey(after)
	}
	return v.parametersIn(parametersByParent, account+"/"+region, parentKey(parent), after)
}

func (v *View) parametersIn(index uint8, owner, prefix, after string) iter.Seq[*Parameter] {
	o, mod := v.root.owned(index, owner)
	v.raiseMaxIndex(mod)
	return func(yield func(*Parameter) bool) {
		if o == nil {
			return
		}
		o.tree.Ascend(max(prefix, after), func(key string, rec record) bool {
			return key == after || strings.HasPrefix(key, prefix) && yield(rec.(*Parameter))
		})
	}
}

// StandardParametersFull reports whether an account has as many standard parameters in a Region as
// it can have. The read set and MaxIndex do not change, because Apply counts again.
func (v *View) StandardParametersFull(account, region string) bool {
	standard, _ := v.root.countParameters(account, region)
	return standard >= maxStandardParameters
}

func (r *root) countParameters(account, region string) (standard, advanced int) {
	o, _ := r.owned(parametersByPath, account, region)
	if o == nil {
		return 0, 0
	}
	return o.tree.Len() - o.weight, o.weight
}

// DueParameters returns up to limit parameters with a policy that is due by the time before, in
// milliseconds since 1970, in the order of those times.
func (v *View) DueParameters(before int64, limit int) (due []Due) {
	found, _ := v.page(parametersByDue, "", limit, "")
	for _, e := range found {
		if p, at := e.rec.(*Parameter), dueDate(e.id); at <= before {
			due = append(due, Due{At: at, Account: p.Account, Region: p.Region, Name: p.Path})
		}
	}
	return due
}

// EachParameter yields every parameter, as EachKey does.
func (s *Snapshot) EachParameter() iter.Seq[*Parameter] { return each[*Parameter](s, tableParameters) }

// EachParameterVersion yields every version of every parameter, as EachKey does.
func (s *Snapshot) EachParameterVersion() iter.Seq[*ParameterVersion] {
	return each[*ParameterVersion](s, tableParameterVersions)
}

// excludedRegionWithParameters returns a Region that has parameters but is not in regions, or "".
func (t *txn) excludedRegionWithParameters(regions Regions) (found string) {
	t.state.indexes[parametersByPath].each(func(rec record) bool {
		_, region, _ := strings.Cut(rec.(*ordered).owner, "/") // account/Region
		if !regions.Has(region) && (found == "" || region < found) {
			found = region
		}
		return true
	})
	return found
}
