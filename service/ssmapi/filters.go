package ssmapi

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	wire "github.com/kmsd/kmsd/wire/ssm"
)

// The options of filters.
const (
	optionEquals     = "Equals"
	optionBeginsWith = "BeginsWith"
	optionContains   = "Contains"
	optionOneLevel   = "OneLevel"
	optionRecursive  = "Recursive"
)

const (
	codeFilterKey   = "InvalidFilterKey"
	codeFilterValue = "InvalidFilterValue"

	tagFilter = "tag:"
)

var (
	textOptions = []string{optionEquals, optionBeginsWith}
	// The options of each key that an operation accepts. The first is the default.
	pathFilters     = map[string][]string{"Type": textOptions, "KeyId": textOptions, "Label": {optionEquals}}
	describeFilters = map[string][]string{
		"Name": {optionEquals, optionBeginsWith, optionContains}, "Path": {optionOneLevel, optionRecursive},
		"Type": textOptions, "KeyId": textOptions, "Tier": textOptions, "DataType": textOptions, tagFilter: textOptions,
	}
	// enumerations has the values that a key can equal.
	enumerations = map[string][]string{
		"Type": {typeString, typeList, typeSecure}, "Tier": {tierStandard, tierAdvanced, tierIntelligent},
	}
)

// A filter selects the parameters that match one of its values. The values of Path, and of Name
// unless the option is Contains, are in the form of fsm.ParameterID.Path. Contains ignores case.
type filter struct {
	key, option string
	values      []string
}

// parseFilters validates the filters of an operation, which accepts the given keys and options.
func parseFilters(given []wire.ParameterStringFilter, accepted map[string][]string) ([]filter, error) {
	if len(given) > len(accepted)+maxTags {
		return nil, refusal(codeFilterKey, "The request has more filters than any parameter can match.")
	}
	filters := make([]filter, 0, len(given))
	for _, g := range given {
		f, err := parseFilter(g, accepted)
		if err != nil {
			return nil, err
		}
		if findFilter(filters, f.key) != nil {
			return nil, refusal(codeFilterKey, "The following filter is duplicated in the request: "+f.key+
				". A request can contain only one occurrence of a specific filter.")
		}
		filters = append(filters, f)
	}
	return filters, nil
}

func parseFilter(g wire.ParameterStringFilter, accepted map[string][]string) (f filter, err error) {
	options, isTag := accepted[g.Key], strings.HasPrefix(g.Key, tagFilter)
	if isTag {
		options = accepted[tagFilter]
	}
	if options == nil {
		return f, refusal(codeFilterKey, "The following filter key is not valid: "+g.Key+". Valid filter keys include: ["+keysOf(accepted)+"].")
	}
	f = filter{key: g.Key, option: cmp.Or(valueOf(g.Option), options[0]), values: slices.Clone(g.Values)}
	switch {
	case !slices.Contains(options, f.option):
		return f, refusal("InvalidFilterOption", "The following filter option is not valid: "+f.option+
			". Valid options include: ["+strings.Join(options, ", ")+"].")
	case len(f.values) == 0 && !isTag:
		return f, refusal(codeFilterValue, "The following filter values are missing : null for filter key "+f.key+".")
	case len(f.values) > 1 && f.key == "Label":
		return f, refusal(codeFilterValue, "The filter key Label takes only one value.")
	}
	return f, f.normalize()
}

// keysOf lists an operation's filter keys in the order of AWS's errors.
func keysOf(accepted map[string][]string) string {
	all := []string{"Name", "Type", "KeyId", "Path", "Label", "Tier", "DataType", tagFilter}
	return strings.Join(slices.DeleteFunc(all, func(key string) bool { return accepted[key] == nil }), ", ")
}

func (f *filter) normalize() (err error) {
	for i, value := range f.values {
		switch known := enumerations[f.key]; {
		case f.option == optionContains:
			f.values[i] = strings.ToLower(value)
		case f.key == "Name":
			f.values[i] = strings.TrimPrefix(strings.Trim(value, " "), "/")
		case f.key == "Path":
			if f.values[i], err = parseHierarchy(value); err != nil {
				return err
			}
		case f.option == optionEquals && known != nil && !slices.Contains(known, value):
			return refusal(codeFilterValue, "The following filter value is not valid: "+value+
				". Valid values include: ["+strings.Join(known, ", ")+"].")
		}
	}
	slices.Sort(f.values)
	f.values = slices.Compact(f.values)
	return nil
}

func findFilter(filters []filter, key string) *filter {
	if i := slices.IndexFunc(filters, func(f filter) bool { return f.key == key }); i >= 0 {
		return &filters[i]
	}
	return nil
}

func matchesAll(filters []filter, p *fsm.Parameter, v *fsm.ParameterVersion) bool {
	return !slices.ContainsFunc(filters, func(f filter) bool { return !f.matches(p, v) })
}

func (f *filter) matches(p *fsm.Parameter, v *fsm.ParameterVersion) bool {
	switch f.key {
	case "Name", "Path":
		if f.option == optionContains {
			return f.accepts(strings.ToLower(p.Name))
		}
		return f.accepts(p.Path)
	case "Type":
		return f.accepts(v.Type)
	case "KeyId":
		return v.KeyID != "" && (f.accepts(v.KeyID) || f.accepts(v.KeyARN))
	case "Tier":
		return f.accepts(tierName(v.Advanced))
	case "DataType":
		return f.accepts(v.DataType)
	case "Label":
		return true // the label has selected v
	}
	i := slices.IndexFunc(p.Tags, func(t fsm.Tag) bool { return t.Key == f.key[len(tagFilter):] })
	return i >= 0 && (len(f.values) == 0 || f.accepts(p.Tags[i].Value))
}

func (f *filter) accepts(text string) bool {
	return slices.ContainsFunc(f.values, func(value string) bool {
		switch f.option {
		case optionEquals:
			return text == value
		case optionContains:
			return strings.Contains(text, value)
		case optionOneLevel:
			return text[:strings.LastIndexByte(text, '/')+1] == value
		}
		return strings.HasPrefix(text, value)
	})
}
