package trailapi

import (
	"context"
	"slices"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/service/auditquery"
)

// personNames are what policies and grants may call a person, beside their ID or subject.
type personNames struct {
	UserARN string
	// Sessions has the unique IDs of their latest role sessions, such as AROA…:ada. Emails has their verified addresses.
	Sessions, Emails []string
}

// maxNames limits Sessions and Emails together. Tools that invent a name for each session leave many, which no policy has.
const maxNames = 16

func (n *personNames) count() int { return len(n.Sessions) + len(n.Emails) }

// learn adds the names in one of the person's calls.
func (n *personNames) learn(c *call) {
	add := func(names *[]string, name string) {
		if name != "" && n.count() < maxNames && !slices.Contains(*names, name) {
			*names = append(*names, name)
		}
	}
	add(&n.Emails, search.EmailValue(string(c.Caller.Person.Email)))
	add(&n.Sessions, findText(c.response, "assumedRoleId"))
}

// findUserARN finds the ARN by which conditions would name the user. A deleted user's records have it.
func (d *departure) findUserARN(ctx context.Context) error {
	if d.who.User == nil || d.at.Names.UserARN != "" || d.at.After != "" {
		return nil
	}
	if user, ok := d.r.View.Identity(*d.who.User); ok && user.Account == d.r.Principal.Account && d.r.May("iam:GetUser", user.ARN()) {
		d.at.Names.UserARN = user.ARN()
		return nil
	}
	q := &search.Query{Limit: 1, Except: func(e *search.Event) bool { return len(e.Caller.Person.UserARN) == 0 || !d.maySearch(string(e.Region)) }}
	auditquery.Require(q, search.Account, d.r.Principal.Account)
	auditquery.Require(q, search.User, *d.who.User)
	page, err := d.Search(ctx, q)
	var e search.Event
	if len(page.Events) > 0 && e.Parse(page.Events[0].Line) == nil {
		d.at.Names.UserARN = string(e.Caller.Person.UserARN)
	} else {
		d.notChecked("The search found no call by this user, so check the ID. Conditions on the user's ARN were not checked.")
	}
	return err
}
