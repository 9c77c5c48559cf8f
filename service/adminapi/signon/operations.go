// Package signon implements the admin API's operations on the settings of single sign-on, and on the
// subjects that an account has blocked. It also finds the subjects that a name can mean.
//
// Trust: the settings are public and grant nothing, but whoever can change them chooses the page on which
// people enter their passwords. Whoever can block subjects can lock the account's people out.
package signon

import (
	"slices"

	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/wire/admin"
)

type api struct {
	fixed   *admin.SignOn
	tokens  *webidentity.Verifier
	records inventory.Records
}

// Operations returns the operation descriptors. fixed is as in Active.
func Operations(fixed *admin.SignOn, tokens *webidentity.Verifier, records inventory.Records) []*service.Operation {
	a := &api{fixed, tokens, records}
	return append(slices.Concat(a.settingsOps(), a.blockOps()), a.findPersonOp())
}

func invalid(message string) error {
	return &awstypes.Error{Code: awstypes.CodeValidation, Message: message}
}
