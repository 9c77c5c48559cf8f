package keyshare

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/internal/text/safetext"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/wire/admin"
)

const (
	// The check of values ends after valueDecisions, or after valueTime if the policies are very expensive.
	valueDecisions = 1000
	valueTime      = 5 * time.Second
	maxNamedValues = 5
)

const (
	kindSecrets    = "secrets"
	kindParameters = "parameters"
)

var readActions = map[string]string{kindSecrets: "secretsmanager:GetSecretValue", kindParameters: "ssm:GetParameter"}

// A valueCheck finds the secrets and parameters under the key that the holders can still read.
type valueCheck struct {
	*checker
	readers   []caller
	decisions int
	deadline  time.Time
	// incomplete is set if a holder may read a value that no note names.
	incomplete bool
}

// noteValues adds notes instead of findings, because a share does not decide who reads a value.
func (c *checker) noteValues(ctx context.Context, r *service.Request, callers []caller) {
	v := &valueCheck{checker: c, readers: callers, deadline: time.Now().Add(valueTime)}
	values, complete := inventory.VisibleDependents(ctx, r, c.key.ARN())
	before := len(c.findings)
	for _, kind := range []string{kindSecrets, kindParameters} {
		for _, h := range c.holders {
			v.checkHolder(h, kind, values[kind])
		}
	}
	if complete && !v.incomplete && len(values["kmipObjects"]) == 0 {
		return
	}
	subject := "Secrets"
	if len(c.findings) > before {
		subject = "Other secrets"
	}
	c.note("values", "kmsd explain --who GetSecretValue SECRET",
		"%s, parameters and KMIP objects under this key were not checked. The rights to them decide who reads them.", subject)
}

func (v *valueCheck) checkHolder(h holder, kind string, values []admin.KeyDependent) {
	readers := slices.DeleteFunc(slices.Clone(v.readers), func(who caller) bool { return who.holder != h })
	var allowed, byKey []string
	for _, value := range values {
		if value.OnlyNext {
			continue
		}
		read := v.firstRead(readers, kind, value.ARN)
		switch {
		case read.ByValue:
			allowed = append(allowed, v.describeValue(kind, value, read))
		case read.ByKey:
			byKey = append(byKey, v.describeValue(kind, value, read))
		}
	}
	v.noteReads(h, "is still allowed to read these "+kind+" under the key", allowed)
	v.noteReads(h, "can still use the key to read these "+kind+", if the rights to them allow it", byKey)
}

func (v *valueCheck) isSpent() bool {
	return v.decisions >= valueDecisions || time.Now().After(v.deadline)
}

// firstRead returns the decision for the first caller who can read a value, or the zero value.
func (v *valueCheck) firstRead(readers []caller, kind, arn string) service.ValueRead {
	var access *service.ValueAccess
	unknown := false
	for _, who := range readers {
		if v.isSpent() {
			unknown = true
			break
		}
		if access == nil {
			access = v.access.Value(readActions[kind], arn)
		}
		v.decisions++
		read := access.Read(who.name)
		v.view.ForgetReads()
		onlyKeyIsKnown := read.ByKey && !access.Explains
		if read.ByValue || (onlyKeyIsKnown && !v.decryptsDirectly(who)) {
			return read
		}
		mayReadOtherwise := read.ByKey && kind == kindParameters // by its path, for example
		unknown = unknown || read.Unknown || onlyKeyIsKnown || mayReadOtherwise
	}
	v.incomplete = v.incomplete || unknown
	return service.ValueRead{}
}

// decryptsDirectly reports whether a caller has the key without a service, which says nothing about its values.
func (v *valueCheck) decryptsDirectly(who caller) bool {
	allowed, err := v.access.Allowed(who.name, "kms:Decrypt")
	return err != nil || allowed != nil
}

func (v *valueCheck) describeValue(kind string, value admin.KeyDependent, read service.ValueRead) string {
	var limits []string
	if !value.Current {
		limits = append(limits, "older versions")
	}
	if read.Conditional {
		limits = append(limits, "under conditions")
	}
	secret, exists := v.view.Secret(v.account, v.key.Region, value.Name)
	if kind == kindSecrets && exists && secret.Deleted != 0 {
		limits = append(limits, "if it is undeleted")
	}
	if len(limits) == 0 {
		return value.Name
	}
	return value.Name + " (" + strings.Join(limits, "; ") + ")"
}

func (v *valueCheck) noteReads(h holder, predicate string, names []string) {
	if len(names) == 0 {
		return
	}
	if len(names) > maxNamedValues {
		more := fmt.Sprintf("and %d more", len(names)-maxNamedValues)
		names = append(names[:maxNamedValues], more)
	}
	subject := "The " + h.Kind + " " + h.Name
	if h.Kind == admin.HolderTeam {
		subject = "A member of " + h.String()
	}
	if v.key.State != awstypes.Enabled {
		predicate += ", once the key is enabled"
	}
	text := subject + " " + predicate + ": " + strings.Join(names, ", ") + "."
	remedy := "Remove the right to them with kmsd team update, or from the policy that gives it."
	if h.Kind == admin.HolderApp {
		remedy = "Remove the right to them with kmsd app update, or from the policy that gives it."
	}
	if v.remove && h.Kind == admin.HolderApp && !strings.HasPrefix(h.Name, "arn:") {
		text += " If its credential has leaked, use " + safetext.NewCommand("kmsd app revoke", h.Name).String() + "."
	}
	v.note("values", remedy, "%s", text)
}
