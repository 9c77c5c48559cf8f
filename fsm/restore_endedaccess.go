package fsm

import (
	"bytes"
	"slices"
)

// endAccounts handles closed accounts, and the destroyed signing keys of their issuers.
func (p *restorePlan) endAccounts() {
	eachOutcome(p, tableAccounts, func(live, next *Account) {
		if live == nil || next == nil {
			return
		}
		account := *next
		if isClosed(live) && !isClosed(next) {
			p.noteEnding(endClosed, p.name(next))
			account.Status, account.Alias = StatusClosed, ""
			p.amend(tableAccounts, &account)
		}
		if next.Issuer.Enabled() && !isSubset(next.Issuer.signingKeys(), live.Issuer.signingKeys()) {
			p.noteEnding(EndDestroyed, Change{Kind: "signing keys", Name: next.Issuer.URL, Account: next.ID})
			account.Issuer = live.Issuer
			p.amend(tableAccounts, &account)
		}
	})
}

// signingKeys returns the IDs of the keys that have their private half. i may be nil.
func (i *Issuer) signingKeys() (ids []string) {
	for _, k := range i.Published(0) {
		if k.Sealed != nil {
			ids = append(ids, k.ID)
		}
	}
	return ids
}

func isSubset(part, whole []string) bool {
	return !slices.ContainsFunc(part, func(s string) bool { return !slices.Contains(whole, s) })
}

func (p *restorePlan) endAccessKeys() {
	eachOutcome(p, tableAccessKeys, func(live, next *AccessKey) {
		switch {
		case next == nil:
		case live == nil:
			p.noteEnding(endDeleted, p.name(next))
			p.omit(tableAccessKeys, next)
			p.omit(tableCredentialUses, p.backup.get(tableCredentialUses, next.ID))
		case live.Status == StatusInactive && next.Status == StatusActive:
			p.noteEnding(endDeactivated, p.name(next))
			p.amend(tableAccessKeys, live)
		}
	})
}

// endIdentities handles deleted users, groups and roles, and the references to them.
func (p *restorePlan) endIdentities() {
	isDeleted := func(id string) bool { return p.live.get(tableIdentities, id) == nil }
	eachOutcome(p, tableIdentities, func(live, next *Identity) {
		switch {
		case next == nil:
		case live == nil:
			p.noteEnding(endDeleted, p.name(next))
			p.omit(tableIdentities, next)
			p.omit(tableCredentialUses, p.backup.get(tableCredentialUses, next.ID))
			if p.keepsRevocations() {
				p.released = append(p.released, next.texts()...)
			}
		case slices.ContainsFunc(next.Groups, isDeleted):
			user := *next
			user.Groups = slices.DeleteFunc(slices.Clone(next.Groups), isDeleted)
			p.amend(tableIdentities, &user)
		}
	})
	eachOutcome(p, tableInstanceProfiles, func(_, next *InstanceProfile) {
		if next != nil && next.Role != "" && isDeleted(next.Role) {
			profile := *next
			profile.Role = ""
			p.amend(tableInstanceProfiles, &profile)
		}
	})
}

// endProviders keeps a provider's live settings if those of the backup trust something that they do not.
func (p *restorePlan) endProviders() {
	eachOutcome(p, tableOpenIDProviders, func(live, next *OpenIDProvider) {
		if live == nil || next == nil || (isSubset(next.ClientIDs, live.ClientIDs) && isSubset(next.Thumbprints, live.Thumbprints)) {
			return
		}
		p.noteEnding(endReplaced, p.name(next))
		provider := *live
		provider.Tags = next.Tags
		p.amend(tableOpenIDProviders, &provider)
	})
	eachOutcome(p, tableSAMLProviders, func(live, next *SAMLProvider) {
		if live == nil || next == nil || !slices.ContainsFunc(next.Keys, live.lacks) {
			return
		}
		p.noteEnding(endReplaced, p.name(next))
		provider := *live
		provider.Tags = next.Tags
		p.amend(tableSAMLProviders, &provider)
	})
}

func (p *SAMLProvider) lacks(key SAMLKey) bool {
	return !slices.ContainsFunc(p.Keys, func(own SAMLKey) bool { return own.Issuer == key.Issuer && bytes.Equal(own.Public, key.Public) })
}

// endKMIPClients takes the revoked key pairs from the clients. A client cannot exist without one.
func (p *restorePlan) endKMIPClients() {
	eachOutcome(p, tableKMIPClients, func(live, next *KMIPClient) {
		if next == nil {
			return
		}
		if live == nil || live.RoleID != next.RoleID || live.Region != next.Region || live.Group != next.Group {
			p.noteEnding(endDeleted, p.name(next))
			p.omit(tableKMIPClients, next)
			return
		}
		client := *next
		client.Certificates = slices.DeleteFunc(slices.Clone(next.Certificates), live.lacks)
		if len(client.Certificates) == len(next.Certificates) {
			return
		}
		p.noteEnding(endReplaced, p.name(next))
		if len(client.Certificates) == 0 {
			p.omit(tableKMIPClients, next)
		} else {
			p.amend(tableKMIPClients, &client)
		}
	})
}

func (c *KMIPClient) lacks(certificate KMIPCertificate) bool {
	return !slices.ContainsFunc(c.Certificates, func(own KMIPCertificate) bool { return bytes.Equal(own.PublicKey, certificate.PublicKey) })
}
