package search

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// A CallGroup is what some calls on a key or secret have in common: the caller, the operation and the
// result. They may differ in their time, session, address and parameters.
type CallGroup struct {
	Region, Name, ErrorCode string
	// ARN is the caller's. A role stands for its sessions, and an issuer for its federated users.
	ARN                            string
	CallerType, Account, InvokedBy string

	encoded string // by appendGroup, which has more fields
}

// Principal names the caller by an ARN, the name of a service, or the ID of another account.
func (g *CallGroup) Principal() string {
	if g.CallerType == "AWSAccount" { // also if a service made the call for that account
		return g.Account
	}
	return cmp.Or(g.ARN, g.InvokedBy, g.Account, g.CallerType)
}

// appendGroup encodes the group of a call on a resource. A policy replay decides a whole group from
// one record, so it depends on every one of these fields.
func appendGroup(b []byte, e *Event, resource []byte) []byte {
	c := &e.Caller
	id, _, hasSessionName := bytes.Cut(c.ID, []byte(":"))
	arn := c.ARN
	if hasSessionName && len(c.RoleARN) > 0 {
		arn = c.RoleARN
	}
	isSession := hasSessionName || c.hasSession
	isSubcall := bytes.Equal(c.InvokedBy, e.IP)
	b = appendFields(b, e.Region, e.Name, e.ErrorCode, arn, c.Type, c.Account, c.InvokedBy)
	b = appendFields(b, id, e.Source, e.Type, boolText(isSession), boolText(isSubcall))
	return binary.AppendUvarint(b, e.keyPositions(resource))
}

func parseGroup(encoded []byte) *CallGroup {
	g := &CallGroup{encoded: string(encoded)}
	in := fieldReader{rest: encoded}
	for _, field := range []*string{&g.Region, &g.Name, &g.ErrorCode, &g.ARN, &g.CallerType, &g.Account, &g.InvokedBy} {
		*field = string(in.field())
	}
	return g
}

// keyPositions returns a bit for each of the call's keys that is the resource. It tells the source of
// a ReEncrypt from its destination.
func (e *Event) keyPositions(resource []byte) (positions uint64) {
	bit := uint64(1)
	for _, r := range e.Resources {
		if !isKeyARN(r.ARN) {
			continue
		}
		if bytes.Equal(r.ARN, resource) {
			positions |= bit
		}
		bit <<= 1
	}
	return positions
}

func isKeyARN(arn []byte) bool {
	rest, isKMS := bytes.CutPrefix(arn, []byte("arn:"+awstypes.Partition+":kms:"))
	_, rest, _ = bytes.Cut(rest, []byte(":")) // the Region
	_, rest, _ = bytes.Cut(rest, []byte(":")) // the account
	return isKMS && bytes.HasPrefix(rest, []byte("key/"))
}

func isSecretARN(arn []byte) bool {
	return bytes.HasPrefix(arn, []byte("arn:"+awstypes.Partition+":secretsmanager:"))
}

// eachKeyOrSecret yields the ARN of each key and secret that the event is about, once.
func (e *Event) eachKeyOrSecret(yield func(arn []byte)) {
	for i, r := range e.Resources {
		isRepeated := slices.ContainsFunc(e.Resources[:i], func(earlier Resource) bool { return bytes.Equal(earlier.ARN, r.ARN) })
		if !isRepeated && (isKeyARN(r.ARN) || isSecretARN(r.ARN)) {
			yield(r.ARN)
		}
	}
	if len(e.Resources) == 0 && e.ErrorCode == nil { // a record does not list another account's secret
		e.eachRequestedValue(func(name []byte) {
			if isSecretARN(name) {
				yield(name)
			}
		})
	}
}

// A Detail divides the calls of a group: by workload for a key, and by person for a secret.
type Detail byte

// These are the kinds of details.
const (
	DetailNone Detail = iota
	// DetailOthers stands for the details for which a table has no room.
	DetailOthers
	DetailVolume
	DetailKubernetes
	DetailEmail
	DetailSubject
	DetailUser
)

// maxVolumeName is in bytes. Longer names are cut.
const maxVolumeName = 128

func (e *Event) detail(resource []byte) (kind Detail, name []byte) {
	if isSecretARN(resource) {
		return e.Caller.sessionPerson()
	}
	return e.workload()
}

func (c *Caller) sessionPerson() (kind Detail, name []byte) {
	switch p := &c.Person; {
	case c.RoleARN == nil:
	case len(p.Email) > 0:
		return DetailEmail, p.Email
	case len(p.Subject) > 0:
		return DetailSubject, p.Subject
	case len(p.UserARN) > 0:
		return DetailUser, p.UserName()
	}
	return DetailNone, nil
}

// workload recognizes the calls of kmsd disk and kmsd k8s-plugin by their encryption context. Failed
// calls count, because a disabled key's volumes still need it. Those without permission do not.
func (e *Event) workload() (kind Detail, name []byte) {
	if !bytes.Contains(e.Parameters, []byte(`kmsd:`)) || bytes.HasPrefix(e.ErrorCode, []byte("AccessDenied")) {
		return DetailNone, nil
	}
	if string(e.contextValue("kmsd:purpose")) == "kubernetes" {
		return DetailKubernetes, nil
	}
	if volume := e.contextValue("kmsd:volume"); len(volume) > 0 {
		return DetailVolume, volume[:min(len(volume), maxVolumeName)]
	}
	return DetailNone, nil
}

func (e *Event) contextValue(name string) []byte {
	s := scanner{rest: e.Parameters, text: &e.text}
	return s.within("encryptionContext", name)
}
