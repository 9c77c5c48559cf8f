package trailapi

import (
	"bytes"
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
	wire "github.com/kmsd/kmsd/wire/cloudtrail"
)

var (
	// readOperations return values. A batch of secrets and a parameter's reference to one also leave records of GetSecretValue.
	readOperations = []string{"GetSecretValue", "GetParameter", "GetParameters", "GetParametersByPath", "GetParameterHistory"}
	// sessionOperations can lead to a role session.
	sessionOperations = []string{"AssumeRole", "AssumeRoleWithWebIdentity", "AssumeRoleWithSAML", "GetScopedCredentials", "CreateConsoleLink"}
)

// reads collects what a person's records say about the values that they read.
type reads struct {
	r           *service.Request
	byARN       map[string]*valueReads
	rows        service.PageLimit // counts about the size of their rows
	sessions    map[string]bool   // the access keys of the person's role sessions
	maySearch   func(region string) bool
	notSearched map[string]bool
	// observe, if not nil, also gets each record that the caller may see.
	observe func(*search.Event)
}

// valueReads are the reads of one secret or parameter. Times are in Unix seconds.
type valueReads struct {
	last int64
	// versions has the time of each version's last read.
	versions map[string]int64
	// primaryRegion is set for a secret's replica.
	primaryRegion string
	// stored is set if the person stored one of the versions.
	stored bool
}

// anyVersion stands for the version in a record that names none, as stored data may.
const anyVersion = ""

func newReads(r *service.Request) *reads {
	return &reads{r: r, byARN: map[string]*valueReads{}, sessions: map[string]bool{}, maySearch: searchableRegions(r), notSearched: map[string]bool{}}
}

func (f *reads) skip(what string) { f.notSearched[what] = true }

func (f *reads) add(e *search.Event) {
	if !f.maySearch(string(e.Region)) {
		f.skip("Regions in which you lack cloudtrail:LookupEvents. Search again with that permission.")
		return
	}
	if f.observe != nil {
		f.observe(e)
	}
	switch {
	case slices.Contains(storeOperations, string(e.Name)):
		f.addStored(e)
	case string(e.Source) == search.SourceSecrets:
		f.addSecret(e)
	case string(e.Source) == search.SourceParameters:
		f.addParameters(e)
	default:
		f.addSession(e)
	}
}

func searchableRegions(r *service.Request) func(region string) bool {
	return r.Permission(wire.ServiceName, "LookupEvents").ByRegion()
}

func (f *reads) note(arn, version string, at int64) *valueReads {
	v := f.byARN[arn]
	if v == nil {
		v = &valueReads{versions: map[string]int64{}}
		f.byARN[arn] = v
		f.rows.Take(admin.ValueRead{ARN: arn})
	}
	v.last = max(v.last, at)
	v.versions[version] = max(v.versions[version], at)
	return v
}

func (f *reads) addSecret(e *search.Event) {
	inBatch := bytes.ContainsRune(e.RequestID, ':')
	if string(e.Caller.InvokedBy) == search.SourceSecrets && !inBatch {
		return // a rotation read it with the person's permissions, and showed it to nobody
	}
	var read struct{ VersionID, PrimaryRegion string }
	_ = json.Unmarshal(e.Additional, &read) // on failure, any version counts as read
	for _, secret := range e.Resources {
		v := f.note(string(secret.ARN), read.VersionID, e.Time)
		v.primaryRegion = cmp.Or(v.primaryRegion, read.PrimaryRegion)
	}
}

func (f *reads) addParameters(e *search.Event) {
	var read struct{ VersionsRead []string }
	complete := json.Unmarshal(e.Additional, &read) == nil && read.VersionsRead != nil
	for _, text := range read.VersionsRead {
		if strings.HasPrefix(text, "arn:") {
			at := strings.LastIndexByte(text, ':')
			f.note(text[:at], text[at+1:], e.Time)
		} else {
			complete = false // the record was shortened
		}
	}
	if !complete {
		for _, parameter := range e.Resources {
			f.note(string(parameter.ARN), anyVersion, e.Time)
		}
	}
}

func (f *reads) addSession(e *search.Event) {
	for _, role := range e.Resources {
		if account := string(role.Account); account != f.r.Principal.Account {
			f.skip("Account " + account + ", in which they assumed a role. Repeat the search there, by subject or by the user's unique ID.")
		}
	}
	for _, ref := range e.ResourceRefs() {
		if string(ref.Type) == "AWS::IAM::AccessKey" {
			f.sessions[string(ref.Name)] = true
		}
	}
}
