package fsm

import (
	"fmt"
	"maps"
)

// CheckValues verifies the references between secrets, parameters, their versions and policies, in a
// state in which nothing else has a policy.
func (m *Machine) CheckValues() error {
	s := m.Snapshot()
	uses, versions := map[[32]byte]int{}, 0
	for secret := range s.EachSecret() {
		if !s.root.isIntact(secret) {
			return fmt.Errorf("a broken secret: %+v", secret)
		}
		versions += len(s.root.secretVersions(secret))
		uses[secret.PolicyHash]++
	}
	for p := range s.EachParameter() {
		if len(s.root.allVersions(p)) != len(p.Versions()) {
			return fmt.Errorf("a parameter that lacks versions: %+v", p)
		}
		versions += len(s.root.allVersions(p))
		uses[p.Share.Hash]++
	}
	delete(uses, [32]byte{})
	counted := map[[32]byte]int{}
	for p := range each[*policy](s, tablePolicies) {
		counted[p.Hash] = int(p.Uses)
	}
	size := func(table uint8) int { return s.root.tables[table].size() }
	if versions != size(tableSecretVersions)+size(tableParameterVersions) || size(tableSecretAccess) != s.Secrets() || !maps.Equal(uses, counted) {
		return fmt.Errorf("stray records: %v, with policies used %v and counted %v", m.TableSizes(), uses, counted)
	}
	return nil
}

func (r *root) isIntact(s *Secret) bool {
	for _, link := range s.Replicas {
		replica := r.secretNamed(s.Account, link.Region, s.Name)
		if replica == nil || replica.Primary != s.Region || replica.Suffix != s.Suffix || replica.PolicyHash != s.PolicyHash {
			return false
		}
	}
	linked := s.Primary == "" || r.secretNamed(s.Account, s.Primary, s.Name).linkedTo(s.Region)
	return linked && hasStagedVersions(s, r.secretVersions(s))
}

// UpgradeFor raises the cluster version if a backup needs that.
func (m *Machine) UpgradeFor(backup *Snapshot) {
	version := VersionSecretStorage
	if backup.root.tables[tableKMIPClients].size()+backup.root.tables[tableKMIPAuthority].size()+backup.KMIPObjects()+
		backup.root.tables[tableKMIPDestroyed].size() > 0 {
		version = VersionKMIP
	} else if config := backup.root.settings; backup.Secrets()+backup.Parameters() == 0 && (config == nil || !needsSecretStorage(config)) {
		return
	}
	meta, index := *m.View().Meta(), m.state.index
	meta.ClusterVersion = max(meta.ClusterVersion, version)
	m.state.put(tableMeta, index, &meta)
	m.Skip(index + 1)
}

// WithHistory sets the History of the steps of a restore.
var WithHistory = withHistory
