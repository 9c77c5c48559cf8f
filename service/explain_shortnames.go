package service

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/wire/apis"
	"github.com/kmsd/kmsd/wire/apis/policynames"
	wireiam "github.com/kmsd/kmsd/wire/iam"
	wirekms "github.com/kmsd/kmsd/wire/kms"
	wirests "github.com/kmsd/kmsd/wire/sts"
)

// expandNames returns a copy of the question with short names expanded to ARNs. For a bare name it
// returns NotFoundException if no user or role has it, and ValidationException if both a user and a
// role do.
func (q *Question) expandNames(view *fsm.View) (*Question, error) {
	whole := *q
	whole.Account = cmp.Or(q.Account, q.confinedTo, view.Meta().OperatorAccount)
	whole.Region = cmp.Or(q.Region, iamRegion)
	whole.Resource = whole.resourceARN(view)
	if err := whole.checkConfined(view); err != nil {
		return nil, err
	}
	var err error
	whole.Principal, err = whole.principalARN(view)
	return &whole, err
}

// resourceARN expands a key ID, or a name with its kind such as alias/orders or role/deploy, to an
// ARN, and for their services' actions the name of a secret or a parameter. It returns other text
// unchanged.
func (q *Question) resourceARN(view *fsm.View) string {
	kind, _, qualified := strings.Cut(q.Resource, "/")
	service, _, _ := strings.Cut(strings.ToLower(q.Action), ":")
	switch isName := q.Resource != "*" && !strings.HasPrefix(q.Resource, "arn:"); {
	case isName && valuePrefixes[service] != "":
		return q.valueARN(view, service)
	case awstypes.ValidKeyID(strings.ToLower(q.Resource)):
		return awstypes.KeyARN(q.Region, q.Account, q.Resource)
	case !qualified:
	case kind == "key":
		return awstypes.KeyARN(q.Region, q.Account, strings.TrimPrefix(q.Resource, "key/"))
	case strings.HasPrefix(q.Resource, awstypes.AliasPrefix):
		return awstypes.AliasARN(q.Region, q.Account, q.Resource)
	case kinds[kind] != 0:
		return q.identityARN(view, q.Resource)
	}
	return q.Resource
}

// valuePrefixes are what precedes the name in the ARNs of secrets and parameters.
var valuePrefixes = map[string]string{apis.SecretsManager.Name: "secret:", apis.SSM.Name: "parameter/"}

// valueARN expands the name of a secret or a parameter. A secret's ARN lacks its suffix, which its
// ResourceType finds. A new secret gets a placeholder, so that the end of its name is not taken for the suffix.
func (q *Question) valueARN(view *fsm.View, service string) string {
	name := q.Resource
	if service == apis.SSM.Name {
		name = strings.TrimPrefix(name, "/")
	}
	if strings.EqualFold(q.Action, "secretsmanager:CreateSecret") {
		if _, exists := view.Secret(q.Account, q.Region, name); !exists {
			name += "-??????"
		}
	}
	return strings.Join([]string{"arn", awstypes.Partition, service, q.Region, q.Account, valuePrefixes[service] + name}, ":")
}

// identityARN returns the ARN of a user, group or role, which is named with its kind. The
// path may be left out.
func (q *Question) identityARN(view *fsm.View, text string) string {
	kind, name, _ := strings.Cut(text, "/")
	if i, ok := identityNamed(view, q.Account, kinds[kind], name); ok && (i.Name == name || strings.HasSuffix(i.ARN(), ":"+text)) {
		return i.ARN()
	}
	return "arn:" + awstypes.Partition + ":iam::" + q.Account + ":" + text
}

// principalARN expands the short name of a user or role to an ARN. It returns other text unchanged.
func (q *Question) principalARN(view *fsm.View) (string, error) {
	text := q.Principal
	if text == "" { // the question is about all principals
		return "", nil
	}
	switch kind, _, qualified := strings.Cut(text, "/"); {
	case strings.Contains(text, ":"), awstypes.ValidAccount(text), strings.HasSuffix(text, awstypes.ServiceSuffix),
		strings.HasPrefix(text, "AIDA"), strings.HasPrefix(text, "AROA"):
		return text, nil
	case qualified && (kind == "user" || kind == "role"):
		return q.identityARN(view, text), nil
	case qualified:
		return text, nil
	}
	user, isUser := identityNamed(view, q.Account, fsm.KindUser, text)
	role, isRole := identityNamed(view, q.Account, fsm.KindRole, text)
	switch {
	case isUser && isRole:
		return "", invalid("The account " + q.Account + " has both a user and a role named " + text + ": specify user/" + text + " or role/" + text + ".")
	case isUser:
		return user.ARN(), nil
	case isRole:
		return role.ARN(), nil
	}
	return "", &awstypes.Error{Code: awstypes.CodeNotFound, Message: "The account " + q.Account + " has no user or role named " + text + "."}
}

// uncheckedActions are AWS actions that kmsd never checks and that are not operations in its wire
// packages. They complete the list for KMS, and include valid actions that would otherwise look
// like typos.
var uncheckedActions = []string{"kms:SynchronizeMultiRegionKey", "sts:AssumeRoot"}

// actions returns all actions that kmsd knows: those that its operations need, and those of
// AWS's operations that it does not serve.
func (s *Service) actions() []string {
	all := slices.Concat(roleActions, uncheckedActions)
	for _, op := range s.ops {
		all = append(all, op.Actions()...)
		if op.Open || op.Public {
			all = append(all, op.Service+":"+op.Name)
		}
	}
	unserved := func(service, name string) {
		if !s.Knows(service, name) {
			all = append(all, service+":"+name)
		}
	}
	for _, op := range wirekms.Operations() {
		unserved(wirekms.ServiceName, op.Name)
	}
	for _, op := range wireiam.Operations() {
		unserved(wireiam.ServiceName, op.Name)
	}
	for _, op := range wirests.Operations() {
		unserved(wirests.ServiceName, op.Name)
	}
	for _, name := range apis.SSM.OtherActions {
		unserved(apis.SSM.Name, name)
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// checkAction rejects an action that does not exist. All actions of KMS and kmsd are known. Other
// services have actions that kmsd does not know, such as iam:PassRole, so for them it rejects only
// names that look like a typo of a known action.
func (s *Service) checkAction(name string) error {
	known := s.knownActions()
	same := func(other string) bool { return strings.EqualFold(other, name) }
	if slices.ContainsFunc(known, same) {
		return nil
	}
	service, _, _ := strings.Cut(strings.ToLower(name), ":")
	whole := service == kmsService || service+":" == operatorPrefix
	near := policynames.Nearest(name, known)
	if len(near) == 0 && !whole {
		return nil
	}
	return unknownAction(name, near)
}

func unknownAction(name string, near []string) error {
	message := "Unknown action " + name + "."
	if len(near) > 0 {
		message += " Did you mean " + strings.Join(near, " or ") + "?"
	}
	return invalid(message)
}
