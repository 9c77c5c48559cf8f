package trail

// Deprecated: Use ResourceRef.
type Thing = ResourceRef

// Deprecated: Use ResourceRefs.
func (e *Event) Things() (list []ResourceRef) { return e.ResourceRefs() }

// Deprecated: Use Gap.
type Hole = Gap

// Deprecated: Use Gaps.
func Holes(logs []Log) (out []Gap) { return Gaps(logs) }
