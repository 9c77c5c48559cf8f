package kmipapi

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/ovh/kmip-go"
)

// The limits of an object's attributes.
const (
	maxAttributes     = 64       // instances that a client sets
	maxAttributeBytes = 16 << 10 // of all their names and encoded values
	maxTextSize       = 1024     // bytes of an attribute's name, an object's name or a revocation message
)

// access says what a client can do with an attribute. Each level includes the lower ones.
type access uint8

const (
	readOnly access = iota
	atCreation
	modifiable
	deletable
)

// A rule is a summary of an attribute's table in §3.
type rule struct {
	access   access
	multiple bool
	since    version
}

var rules = map[kmip.AttributeName]rule{
	kmip.AttributeNameUniqueIdentifier:              {},
	kmip.AttributeNameObjectType:                    {},
	kmip.AttributeNameDigest:                        {},
	kmip.AttributeNameLeaseTime:                     {},
	kmip.AttributeNameState:                         {},
	kmip.AttributeNameInitialDate:                   {},
	kmip.AttributeNameLastChangeDate:                {},
	kmip.AttributeNameDestroyDate:                   {},
	kmip.AttributeNameCompromiseDate:                {},
	kmip.AttributeNameCompromiseOccurrenceDate:      {},
	kmip.AttributeNameRevocationReason:              {},
	kmip.AttributeNameArchiveDate:                   {},
	kmip.AttributeNameAlwaysSensitive:               {since: 4},
	kmip.AttributeNameNeverExtractable:              {since: 4},
	kmip.AttributeNameCryptographicAlgorithm:        {access: atCreation},
	kmip.AttributeNameCryptographicLength:           {access: atCreation},
	kmip.AttributeNameCryptographicDomainParameters: {access: atCreation},
	kmip.AttributeNameCryptographicUsageMask:        {access: atCreation},
	//lint:ignore SA1019 KMIP 1.0 to 1.2 have this attribute, and Synology sends it.
	kmip.AttributeNameOperationPolicyName:            {access: atCreation},
	kmip.AttributeNameFresh:                          {access: atCreation, since: 1},
	kmip.AttributeNameOriginalCreationDate:           {access: atCreation, since: 2},
	kmip.AttributeNameRandomNumberGenerator:          {access: atCreation, since: 3},
	kmip.AttributeNameActivationDate:                 {access: modifiable},
	kmip.AttributeNameDeactivationDate:               {access: modifiable},
	kmip.AttributeNameProcessStartDate:               {access: modifiable},
	kmip.AttributeNameProtectStopDate:                {access: modifiable},
	kmip.AttributeNameSensitive:                      {access: modifiable, since: 4},
	kmip.AttributeNameExtractable:                    {access: modifiable, since: 4},
	kmip.AttributeNameUsageLimits:                    {access: deletable},
	kmip.AttributeNameContactInformation:             {access: deletable},
	kmip.AttributeNameDescription:                    {access: deletable, since: 4},
	kmip.AttributeNameComment:                        {access: deletable, since: 4},
	kmip.AttributeNamePKCS_12FriendlyName:            {access: deletable, since: 4},
	kmip.AttributeNameName:                           {access: deletable, multiple: true},
	kmip.AttributeNameObjectGroup:                    {access: deletable, multiple: true},
	kmip.AttributeNameLink:                           {access: deletable, multiple: true},
	kmip.AttributeNameCryptographicParameters:        {access: deletable, multiple: true},
	kmip.AttributeNameApplicationSpecificInformation: {access: deletable, multiple: true},
	kmip.AttributeNameAlternativeName:                {access: deletable, multiple: true, since: 2},
}

// ruleFor reports false for an attribute that no object can have. Custom attributes start with x- if
// they are the client's, and with y- if they are the server's (§3.39).
func ruleFor(name kmip.AttributeName) (rule, bool) {
	if strings.HasPrefix(string(name), "x-") {
		return rule{access: deletable, multiple: true}, validText(string(name))
	}
	r, ok := rules[name]
	return r, ok || name.IsCustom()
}

func validText(text string) bool {
	return text != "" && len(text) <= maxTextSize && utf8.ValidString(text)
}

// checkAccess returns the rule of an attribute if clients have the needed access to it.
func checkAccess(name kmip.AttributeName, needed access) (rule, error) {
	r, ok := ruleFor(name)
	switch {
	case !ok:
		return r, invalidField("The attribute " + quoted(name) + " is not supported.")
	case r.access >= needed:
		return r, nil
	case needed == atCreation:
		return r, invalidField("Only the server sets the attribute " + quoted(name) + ".")
	}
	return r, denied("Clients cannot make this change to the attribute " + quoted(name) + ".")
}

func quoted(name kmip.AttributeName) string { return strconv.Quote(shortened(string(name))) }

// checkChangeable applies the rules that depend on the object's state.
func (o *object) checkChangeable(name kmip.AttributeName) error {
	state, ok := o.state(), true
	switch name {
	case kmip.AttributeNameActivationDate:
		ok = state == kmip.StatePreActive
	case kmip.AttributeNameDeactivationDate:
		ok = state == kmip.StatePreActive || state == kmip.StateActive
	case kmip.AttributeNameProcessStartDate, kmip.AttributeNameProtectStopDate:
		ok = (state == kmip.StatePreActive || state == kmip.StateActive) && !o.reached(name)
	case kmip.AttributeNameUsageLimits:
		limits, limited := o.usageLimits()
		ok = !limited || *limits.UsageLimitsCount == limits.UsageLimitsTotal
	}
	if !ok {
		return denied("The attribute " + quoted(name) + " can no longer be changed.")
	}
	return nil
}

// normalize checks the value that a client gives an attribute, and returns the one to store.
func normalize(value any) (any, error) {
	switch v := value.(type) {
	case kmip.Name:
		if !validText(v.NameValue) || v.NameType == 0 {
			return nil, invalidField("A Name needs a type, and 1 to " + strconv.Itoa(maxTextSize) + " bytes of UTF-8.")
		}
	case kmip.UsageLimits:
		if v.UsageLimitsTotal < 0 || v.UsageLimitsUnit != kmip.UsageLimitsUnitByte && v.UsageLimitsUnit != kmip.UsageLimitsUnitObject {
			return nil, invalidField("Usage Limits need a unit, and a total that is not negative.")
		}
		v.UsageLimitsCount = &v.UsageLimitsTotal
		return v, nil
	}
	return value, nil
}

// isPlaceholderName reports whether a name is exempt from being unique (§3.2). PyKMIP gives these to
// every object that its caller does not name.
func isPlaceholderName(name string) bool {
	return slices.Contains([]string{"Symmetric Key", "Secret Data", "Private Key", "Public Key", "Opaque Object"}, name)
}

// checkSize applies the limits to the attributes that clients have set.
func (o *object) checkSize() error {
	count, size := 0, 0
	for _, a := range o.Metadata.Attributes {
		if r, _ := ruleFor(kmip.AttributeName(a.Name)); r.access != readOnly {
			count, size = count+1, size+len(a.Name)+len(a.Value)
		}
	}
	if count > maxAttributes || size > maxAttributeBytes {
		return errTooManyAttributes
	}
	return nil
}

var errTooManyAttributes = failure(kmip.ResultReasonIndexOutofBounds, "An object can have at most "+
	strconv.Itoa(maxAttributes)+" attributes with "+strconv.Itoa(maxAttributeBytes)+" bytes in total.")
