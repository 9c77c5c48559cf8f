// Package operations is the list of the services that a node serves. Nodes and test kits take their
// operations and scheduled tasks from here, so a new service is added in one place.
//
// Trust: the package handles no input. Backends is trusted.
package operations

import (
	"cmp"
	"context"
	"net"
	"slices"
	"time"

	"github.com/kmsd/kmsd/audit/search"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/iam/webidentity"
	"github.com/kmsd/kmsd/server/backup"
	"github.com/kmsd/kmsd/service"
	"github.com/kmsd/kmsd/service/adminapi"
	"github.com/kmsd/kmsd/service/adminapi/deadline"
	"github.com/kmsd/kmsd/service/adminapi/inventory"
	"github.com/kmsd/kmsd/service/adminapi/keyshare"
	"github.com/kmsd/kmsd/service/adminapi/retirement"
	"github.com/kmsd/kmsd/service/adminapi/signon"
	"github.com/kmsd/kmsd/service/adminapi/valuerestore"
	"github.com/kmsd/kmsd/service/iamapi"
	"github.com/kmsd/kmsd/service/kmipapi"
	"github.com/kmsd/kmsd/service/kmsapi"
	"github.com/kmsd/kmsd/service/secretsapi"
	"github.com/kmsd/kmsd/service/ssmapi"
	"github.com/kmsd/kmsd/service/trailapi"
	"github.com/kmsd/kmsd/wire/admin"
)

// Backends are the parts of a node that the handlers use. The zero value is enough for listing the
// operations without running them.
type Backends struct {
	// KMS configures KMS and the XKS proxy API. The other services use its keyring too.
	KMS kmsapi.Config
	// Fleet describes the members in the XKS proxy API's health check.
	Fleet kmsapi.Fleet
	// WebIdentity verifies OIDC tokens.
	WebIdentity *webidentity.Verifier
	// SignOn is from the node's console.* settings, or nil.
	SignOn *admin.SignOn
	// LookupEvents searches the audit records for CloudTrail's operation of that name.
	LookupEvents func(context.Context, *search.Query) (search.Page, error)
	// SpellOperation returns the API's spelling of an event's name. It may be nil.
	SpellOperation func(string) (name string, known bool)
	// Records are the audit records from which a key's activity is counted.
	Records inventory.Records
	// KeyInBackups is InBackups of trailapi.Config.
	KeyInBackups func(*fsm.View, time.Time) admin.KeyInBackups
	// Refusals collects the calls that fail because of a deletion. It may be nil.
	Refusals *deadline.Refusals
	// Dial connects to the endpoints of rotation functions, and Now is the node's clock. Either may be nil.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	Now  func() time.Time
	// Admin is the back end of the admin API.
	Admin adminapi.Node
	// SearchAudit serves the admin API's operation of that name. It may be nil.
	SearchAudit func(context.Context, *fsm.View, *admin.SearchAuditRequest) (*admin.SearchAuditResponse, error)
	// AccountUsage and Traffic are those of adminapi.Config. They may be nil.
	AccountUsage func(context.Context, string, *admin.GetUsageRequest) (*admin.GetUsageResponse, error)
	Traffic      func(context.Context) *admin.GetTrafficResponse
}

// Config returns a pipeline configuration with the operations and scheduled tasks of all services.
// The caller sets the other fields.
func Config(b Backends) service.Config {
	keyring := b.KMS.Keyring
	refusals := cmp.Or(b.Refusals, new(deadline.Refusals))
	return service.Config{
		Operations: slices.Concat(
			kmsapi.Operations(b.KMS),
			kmsapi.StoreOperations(b.KMS, b.Fleet),
			iamapi.Operations(iamapi.Config{Keyring: keyring, WebIdentity: b.WebIdentity, SignOn: b.SignOn}),
			signon.Operations(b.SignOn, b.WebIdentity, b.Records),
			ssmapi.Operations(),
			secretsapi.Operations(),
			kmipapi.Operations(b.KMS.GenerateKey),
			trailapi.Operations(trailapi.Config{
				Search: b.LookupEvents, Spell: b.SpellOperation, Missing: b.Records.Missing, Scan: b.Records.Scan, Beginning: b.Records.Beginning,
				InBackups: b.KeyInBackups,
			}),
			valuerestore.Operations(keyring),
			inventory.Operations(b.Records),
			inventory.DeadlineOperations(refusals),
			keyshare.Operations(),
			retirement.Operations(),
			adminapi.Operations(adminapi.Config{
				Node:            b.Admin,
				Keyring:         keyring,
				CheckMaterial:   func(m *fsm.Material) error { return kmsapi.CheckMaterial(keyring, m) },
				NewMaterial:     kmsapi.ManagedMaterial(b.KMS),
				CheckRecipients: backup.CheckRecipients,
				SearchAudit:     b.SearchAudit,
				AccountUsage:    b.AccountUsage,
				Traffic:         b.Traffic,
				LookupEvents:    b.LookupEvents,
				MissingRecords:  b.Records.Missing,
				Callers:         b.Records.Callers,
				Beginning:       b.Records.Beginning,
			}),
		),
		Due:     kmsapi.Due(b.KMS),
		Tasks:   slices.Concat(secretsapi.Tasks(), ssmapi.Tasks()),
		Job:     secretsapi.Rotations(b.Dial, b.Now),
		Managed: kmsapi.Managed(b.KMS),
		Refused: refusals.Note,
	}
}
