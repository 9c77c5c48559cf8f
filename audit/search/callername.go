package search

import (
	"cmp"
	"strings"

	"github.com/kmsd/kmsd/internal/awstypes"
)

// Name names the person behind a call, and the role. It puts a verified address in angle brackets
// and a subject in square brackets, which no name of a user, a role or a session can contain. Without
// withSession, it leaves out the name that a user has given to the session.
func (c *Caller) Name(withSession bool) string {
	p := &c.Person
	role := string(c.RoleARN)
	role = role[strings.LastIndexByte(role, '/')+1:]
	session := strings.TrimPrefix(role+"/"+string(c.Username()), "/")
	var person string
	switch {
	case p.Email != nil:
		person = "<" + string(p.Email) + ">"
	case p.Subject != nil:
		person = "[" + string(p.Subject) + "]"
	case p.UserID != nil && awstypes.PrincipalType(c.Type) == awstypes.PrincipalAssumedRole:
		person = cmp.Or(string(p.UserName()), string(p.UserID))
		if withSession {
			role = session
		}
	default:
		return session
	}
	if role == "" {
		return person
	}
	if string(p.Account) != string(c.Account) {
		person += " of " + string(p.Account)
	}
	return person + " as " + role
}
