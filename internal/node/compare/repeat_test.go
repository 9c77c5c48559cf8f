package compare

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

// unlisted has the fields whose difference alone is not listed, or that need particular values, which the
// tests of cmd/kmsd use. A difference that gets no item makes a source discardable.
var unlisted = map[reflect.Type]string{
	// Materials are compared themselves, and the dates follow from other settings.
	reflect.TypeFor[fsm.Key](): "Account Region ID Created Spec Usage Origin Manager MultiRegion External State PolicyHash " +
		"CurrentMaterial PendingMaterial Incomplete DeletionDate PendingWindow NextRotation OnDemandStart OnDemandCount NextExpiry",
	// Agreements expire within days.
	reflect.TypeFor[fsm.Account]():         "ID Created Status Agreements PolicyResets PolicyResetEpoch",
	reflect.TypeFor[fsm.Identity]():        "ID Created Kind Groups",
	reflect.TypeFor[fsm.ManagedPolicy]():   "ID Account Name Path Created Description Updated Made Default",
	reflect.TypeFor[fsm.InstanceProfile](): "ID Account Name Path Created",
	reflect.TypeFor[fsm.OpenIDProvider]():  "Account URL Created",
	reflect.TypeFor[fsm.Secret](): "Account Region Name Suffix Created Changed Token Tagged PolicySize DeletionDate Collect " +
		"Restoring FormerPrimaries Rotation",
	// Each version has the tier and the policies.
	reflect.TypeFor[fsm.Parameter](): "ParameterID Name Advanced Policies Oldest Latest Earlier EarlierUntil Restoring",
}

// A new field must be listed, or be added above with the reason.
func TestEveryChangedFieldIsListed(t *testing.T) {
	empty := fsm.New().Snapshot()
	for recordType, names := range unlisted {
		for field := range recordType.Fields() {
			if field.Name == "Versioned" || slices.Contains(strings.Fields(names), field.Name) {
				continue
			}
			there := reflect.New(recordType)
			fill(there.Elem().FieldByIndex(field.Index))
			r := &repeat{comparison: &comparison{live: empty, source: empty}, item: new(Item)}
			r.update(reflect.New(recordType).Interface(), there.Interface())
			if len(r.item.Details) == 0 {
				t.Errorf("a change of %s.%s is not listed", recordType, field.Name)
			}
		}
	}
}

// fill sets a value and all its parts to something other than zero.
func fill(v reflect.Value) {
	switch kind := v.Kind(); {
	case !v.CanSet():
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString("x")
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case kind == reflect.Array:
		fill(v.Index(0))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i))
		}
	}
}
