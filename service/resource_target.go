package service

import "github.com/kmsd/kmsd/fsm"

// Target holds the attributes that policy conditions see of the identity that Op.Resource names
// (AWS IAM: "Actions, resources, and condition keys for AWS IAM"). Op.On returns them in a Resource.
type Target struct {
	Tags []fsm.Tag
	// Boundary is the ARN of its permissions boundary. It is empty if there is none, or if
	// the action does not have the condition key.
	Boundary string
}

// SetTarget sets the user, group or role that Op.Resource names, for policy conditions.
//
// Deprecated: Return a Resource from Op.On.
func (r *Request) SetTarget(i *fsm.Identity) {
	r.Target = Target{Tags: i.Tags}
	if r.op.Bounded {
		r.Target.Boundary = i.Boundary
	}
}

// NotThere notes that the call's resource does not exist.
//
// Deprecated: Use Resource.Missing.
func (r *Request) NotThere() { r.resourceMissing = true }

// resolveTarget converts an Op.Resource function, which reports attributes through the Request, to
// the form of Op.On.
func resolveTarget[In any](f func(*Request, In) (arn, shown string)) func(*Request, In) Resource {
	return func(r *Request, in In) Resource {
		arn, shown := f(r, in)
		return Resource{
			ARN: arn, Shown: shown, Missing: r.resourceMissing,
			Tags: r.Target.Tags, Conditions: boundaryConditions(r.Target.Boundary),
		}
	}
}
