package rights

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// None returns an empty set for a new policy.
func None() Set {
	return Set{Keys: map[string]string{}, Secrets: []string{}, Paths: []string{}, Edition: NewestEdition}
}

// ReferencePath is where Parameter Store serves the secrets of Secrets Manager.
const ReferencePath = "/aws/reference/secretsmanager"

// Policy returns the identity policy. It does not depend on the order of the rights.
//
// Batches and references call GetSecretValue as the application, so their wildcards give it no other
// secret. The second edition leaves them out if it has no room for them.
func (r Set) Policy() Document {
	basic := r.basicPolicy()
	d := basic
	d.Statement = append(slices.Clip(d.Statement),
		allow("SecretBatches", []string{"*"}, "secretsmanager:BatchGetSecretValue"),
		allow("SecretReferences", []string{"arn:aws:ssm:*:*:parameter" + ReferencePath + "/*"}, "ssm:GetParameter", "ssm:GetParameters"))
	hasBatches := r.Edition > secondEdition || (r.Edition == secondEdition && d.Fits())
	if len(r.Readable(Secrets)) == 0 || !hasBatches {
		return basic
	}
	return d
}

// basicPolicy returns the identity policy without the statements for batches of secrets and references to them.
func (r Set) basicPolicy() Document {
	d := Document{Version: policyVersion, Statement: r.singleKeyStatements()}
	for _, k := range Kinds {
		if len(k.In(r)) > 0 {
			d.Statement = append(d.Statement, k.statements(k, r)...)
		}
	}
	d.Statement = append(d.Statement, r.treeStatement())
	if r.ForPeople {
		d.Statement = append(d.Statement, r.browsingStatements()...)
	} else if len(r.Entries(Parameters, Write)) > 0 { // kmsd parameter put looks up the key and type that it must keep
		d.Statement = append(d.Statement, allow("ParameterSettings", []string{"*"}, "ssm:DescribeParameters"))
	}
	d.Statement = slices.DeleteFunc(d.Statement, func(s Statement) bool { return len(s.Resource) == 0 })
	if len(d.Statement) == 0 { // IAM requires one
		d.Statement = append(d.Statement, allow("NoRights", []string{"*"}, "sts:GetCallerIdentity"))
	}
	return d
}

// Fit lowers the edition of a set whose policy is too large for IAM, and returns a warning for each thing that it loses.
// It fails if no edition fits.
func (r *Set) Fit() (warnings []string, err error) {
	wanted := r.Edition
	r.Edition = min(wanted, r.Editions().NewestThatFits())
	if size := len(r.Policy().String()); size > MaxSize {
		return nil, fmt.Errorf("the policy would have %d characters, and IAM allows %d", size, MaxSize)
	}
	if wanted >= fourthEdition && r.Edition < fourthEdition && len(r.CreateKeys) > 0 {
		warnings = append(warnings, "the policy is too large for EnableKeyRotation, so --create-keys cannot turn on rotation. Use a prefix for several keys or values.")
	}
	if r.Edition < min(wanted, thirdEdition) && !r.ForPeople {
		warnings = append(warnings, "the policy is too large for GetResourcePolicy and ListTagsForResource, which Terraform needs. Use a prefix for several values.")
	}
	if r.Edition == secondEdition && len(r.Readable(Secrets)) > 0 && r.Policy().Equals(r.basicPolicy().String()) {
		noun := "application"
		if r.ForPeople {
			noun = "team"
		}
		warnings = append(warnings, "the policy has no room for BatchGetSecretValue and "+ReferencePath+". If the "+noun+" needs them, give it fewer secrets.")
	}
	return warnings, nil
}

// HasRoomToListKeys reports whether the policy stays within IAM's limit if ListsKeys is added.
func (r Set) HasRoomToListKeys() bool {
	r.ListsKeys = false
	const statementSize = 100
	return len(r.Policy().String())+statementSize <= MaxSize
}

// Editions returns the generator of the set's policy.
func (r Set) Editions() Generator {
	return func(e Edition) Document {
		other := r
		other.Edition = e
		return other.Policy()
	}
}

// Generates reports whether a text is the set's policy, in any edition.
func (r Set) Generates(text string) bool {
	_, generated := r.Editions().EditionOf(text)
	return generated
}

// PolicyKeeping returns the policy for a repeated create. If the stored text already has these rights, it keeps that
// text's edition.
func (r Set) PolicyKeeping(text string) Document {
	if stored, generated := r.Editions().EditionOf(text); generated {
		r.Edition = stored
	}
	return r.Policy()
}

// Of returns the rights from which a policy was generated. It returns false for a text that was edited.
func Of(text string) (Set, bool) {
	var d Document
	if json.Unmarshal([]byte(text), &d) != nil {
		return None(), false
	}
	r := None()
	for _, s := range d.Statement {
		r.read(s)
	}
	stored, generated := r.Editions().EditionOf(text)
	if !generated {
		return None(), false
	}
	r.Edition = stored
	return r, true
}

// read adds the rights that a statement stands for, if it is a generated one.
func (r *Set) read(s Statement) {
	r.ForPeople = r.ForPeople || s.Sid == peopleLists
	r.ListsKeys = r.ListsKeys || s.Sid == findKeys
	if KeyActions(s.Sid) != nil {
		for _, arn := range s.Resource {
			r.Keys[arn] = s.Sid
		}
	}
	for _, k := range Kinds {
		switch {
		case strings.TrimRight(s.Sid, "0123456789") != k.sid:
		case k.Resource == Keys:
			k.Add(r, taggedEntries(s)...)
		case k.IsTree:
			k.Add(r, slices.DeleteFunc(slices.Clone(s.Resource), func(arn string) bool { return strings.HasSuffix(arn, AnyBelow) })...)
		default:
			k.Add(r, s.Resource...)
		}
	}
}
