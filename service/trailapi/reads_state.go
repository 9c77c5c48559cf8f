package trailapi

import (
	"bytes"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/wire/admin"
)

// clockMargin allows for the difference between the clocks that dated a version and a read, in seconds.
const clockMargin = 60

// existedAt reports whether something that was created at a time in milliseconds may have existed at a read.
func existedAt(created, read int64) bool { return created/1000 <= read+clockMargin }

// values compares the reads with the current state. It decrypts nothing, and reveals nothing of other accounts.
func (f *reads) values() []admin.ValueRead {
	list := []admin.ValueRead{}
	for _, text := range slices.Sorted(maps.Keys(f.byARN)) {
		read := f.byARN[text]
		arn, _ := awstypes.ParseARN(text)
		v := admin.ValueRead{Type: "parameter", Region: arn.Region, ARN: text, LastRead: time.Unix(read.last, 0).UTC(), State: admin.ReadUnknown}
		v.Stored = read.stored
		f.r.View.ForgetReads()
		compare := f.compareParameter
		v.Name = strings.TrimPrefix(arn.Resource, "parameter")
		if arn.Service == "secretsmanager" {
			compare = f.compareSecret
			v.Type = "secret"
			v.Name = secretName(text)
		}
		if arn.Account == f.r.Principal.Account {
			v.State = compare(&v, read)
		} else {
			v.Name = text
		}
		if v.State != deleted {
			list = append(list, v)
		}
	}
	return list
}

// deleted is the state of a value that is left out.
const deleted = ""

// compareSecret returns a secret's state. If it was a replica that is gone, v becomes the primary secret.
func (f *reads) compareSecret(v *admin.ValueRead, read *valueReads) string {
	s, ok := f.r.View.Secret(f.r.Principal.Account, v.Region, v.Name)
	if !ok && read.primaryRegion != "" && f.maySearch(read.primaryRegion) {
		s, ok = f.r.View.Secret(f.r.Principal.Account, read.primaryRegion, v.Name)
	}
	if !ok {
		return deleted
	}
	v.Region = s.Region
	v.ARN = s.ARN()
	for _, stage := range []string{fsm.StageCurrent, fsm.StagePending} {
		version, ok := f.r.View.SecretVersion(s, s.Holder(stage))
		if ok && (read.versions[version.ID] != 0 || existedAt(version.Created, read.versions[anyVersion])) {
			return admin.ReadUnchanged
		}
	}
	return admin.ReadChanged
}

// compareParameter returns a parameter's state. A new version is no proof of a change, because a new
// description and a rollback also create one.
func (f *reads) compareParameter(v *admin.ValueRead, read *valueReads) string {
	p, ok := f.r.View.Parameter(fsm.ParameterID{Account: f.r.Principal.Account, Region: v.Region, Path: strings.TrimPrefix(v.Name, "/")})
	if !ok {
		return deleted
	}
	v.Name = p.Name
	known, complete := f.versionsRead(p, read)
	if slices.ContainsFunc(known, func(old *fsm.ParameterVersion) bool { return old.Number == p.Latest }) {
		return admin.ReadUnchanged
	}
	current, ok := f.r.View.ParameterVersion(p, p.Latest)
	if !ok || !f.mayCompare(p) {
		return admin.ReadUnknown
	}
	for _, old := range known {
		if bytes.Equal(old.Value, current.Value) {
			return admin.ReadUnchanged
		}
		complete = complete && differ(old, current)
	}
	if !complete {
		return admin.ReadUnknown
	}
	return admin.ReadChanged
}

// versionsRead returns the versions that the person may have read, and whether all of them still exist.
func (f *reads) versionsRead(p *fsm.Parameter, read *valueReads) (known []*fsm.ParameterVersion, complete bool) {
	missing := maps.Clone(read.versions)
	for _, number := range p.Versions() {
		version, ok := f.r.View.ParameterVersion(p, number)
		for _, name := range []string{strconv.FormatInt(number, 10), anyVersion} {
			if ok && existedAt(version.Created, read.versions[name]) { // a recreated parameter reuses the numbers
				known = append(known, version)
				delete(missing, name)
			}
		}
	}
	return known, len(missing) == 0
}

// mayCompare reports whether the caller could get the stored versions. Anyone else who may write the
// parameter could use the comparison to test guesses.
func (f *reads) mayCompare(p *fsm.Parameter) bool {
	_, err := f.r.Authorize(service.Permission{
		Action: "ssm:GetParameterHistory", Region: p.Region, Resource: service.Resource{ARN: p.ARN(), Tags: p.Tags},
	})
	return err == nil
}

// differ reports whether two versions certainly have different values. Ciphertexts show that only by their lengths.
func differ(a, b *fsm.ParameterVersion) bool {
	if a.KeyARN == "" && b.KeyARN == "" {
		return !bytes.Equal(a.Value, b.Value)
	}
	return a.KeyARN == b.KeyARN && a.Advanced == b.Advanced && len(a.Value) != len(b.Value)
}
