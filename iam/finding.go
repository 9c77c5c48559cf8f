package iam

// A Finding is something in a stored policy that is unsafe, or that this release refuses or evaluates
// differently from releases up to cluster version 5.
type Finding struct {
	Statement int    // counted from 1
	Sid       string // the statement's Sid, if it has one
	Code      string // the kind of finding, such as "malformed-arn"; programs may rely on it
	Detail    string // a sentence for people: what is affected, and what happens now
}
