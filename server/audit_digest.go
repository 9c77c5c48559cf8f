package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/kmsd/kmsd/audit"
	"github.com/kmsd/kmsd/audit/delivery"
	"github.com/kmsd/kmsd/fsm"
	"github.com/kmsd/kmsd/internal/awstypes"
	"github.com/kmsd/kmsd/service/kmsapi"
)

// eventSignDigests is the audit event that a node records when it signs the hourly digests.
const eventSignDigests = "SignAuditDigests"

// digestKey returns the key that signs the digests of audit files, once its use is recorded.
func (n *Server) digestKey(ctx context.Context) (*delivery.DigestKey, error) {
	key, rec, err := n.rsaKey(n.cfg.AuditTargets.DigestKey)
	if err != nil {
		return nil, err
	}
	_, fingerprint, err := delivery.PublicKey(rec.Public)
	if err != nil {
		return nil, err
	}
	r := n.auditEvent()
	if r == nil || n.cluster.Status().LeaderID == "" {
		return nil, errors.New("the node has not yet verified its clock against the cluster")
	}
	r.EventName, r.EventSource, r.ServiceEvent, r.Region = eventSignDigests, audit.SourceAdmin, true, key.Region
	r.Resources = []audit.Resource{{Account: key.Account, ARN: key.ARN()}}
	if err := n.auditLog.Append(ctx, r); err != nil {
		return nil, err
	}
	private, err := kmsapi.OpenRSAKey(n.cluster.Keyring(), key, rec)
	if err != nil {
		return nil, err
	}
	return &delivery.DigestKey{Fingerprint: fingerprint, Done: private.Wipe, Sign: func(message []byte) ([]byte, error) {
		return private.Sign(awstypes.RSASSAPKCS1SHA256, awstypes.MessageRaw, message)
	}}, nil
}

// rsaKey returns a key of the operator account.
func (n *Server) rsaKey(name string) (*fsm.Key, *fsm.Material, error) {
	v := n.cluster.State().View()
	meta := v.Meta()
	if meta == nil {
		return nil, nil, errors.New("the node does not know the operator account yet")
	}
	if arn, _ := awstypes.ParseARN(name); arn.Account != meta.OperatorAccount {
		return nil, nil, fmt.Errorf("%s is not a key of the operator account", name)
	}
	return kmsapi.RSAKey(v, name)
}
