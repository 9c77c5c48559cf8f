//go:build upgrade

package integration_test

import (
	"bytes"
	"fmt"
)

// A valueLedger records the secrets, parameters and KMIP objects that are written during an upgrade.
type valueLedger struct {
	f      *deployment
	region string
	kmip   *kmipClient // nil if the predecessor stores no values
	names  []string
}

func (f *deployment) newValueLedger(p predecessor) *valueLedger {
	l := &valueLedger{f: f, region: f.region}
	if p.storesValues() {
		l.kmip = f.members[0].newKMIPClient()
		l.extend(f.members[0])
		f.region = newRegion() // the traffic needs its own Region
	}
	return l
}

// extend writes a value of each kind, and checks all. If the predecessor stores none, m must refuse.
func (l *valueLedger) extend(m *member) {
	if l.kmip == nil {
		m.refusesValues()
		return
	}
	name, c := fmt.Sprint("value-", len(l.names)), l.client(m)
	c.createSecret(name, "replaced", "")
	c.putSecret(name, "secret "+name)
	c.putParameter(name, "parameter "+name, "Advanced")
	l.kmip.create(name)
	l.names = append(l.names, name)
	l.check()
}

// during runs restarts, in which no write of a secret may fail if the predecessor stores values.
func (l *valueLedger) during(restarts func()) {
	if l.kmip == nil {
		restarts()
		return
	}
	l.f.withoutFailedWrites(restarts)
}

func (l *valueLedger) client(m *member) valueClient { return m.valuesIn(l.region) }

func (l *valueLedger) check() {
	if l.kmip == nil {
		return
	}
	for _, m := range l.f.members {
		c := l.client(m)
		for _, name := range l.names {
			c.wantSecret(name, "secret "+name)
			c.wantParameter(name, "parameter "+name)
		}
	}
	for id, want := range l.kmip.Objects {
		if !bytes.Equal(l.kmip.Read(l.f.t, l.kmip.dial(), id), want) {
			l.f.t.Errorf("the KMIP object %s has changed", id)
		}
	}
}

// refusesValues checks that an upgraded node refuses secrets and parameters while others are not.
func (m *member) refusesValues() {
	c := m.values()
	_, secret := c.ask("secretsmanager", "CreateSecret", fields{"Name": "db"})
	_, parameter := c.ask("ssm", "PutParameter", fields{"Name": "db", "Value": "early", "Type": "String"})
	_, read := c.ask("ssm", "GetParameter", fields{"Name": "db"})
	for _, answer := range []string{secret, parameter, read} {
		wantText(m.f.t, answer, "The cluster is being upgraded")
	}
}

// storesValues writes a secret and a parameter through one node, and reads them through all.
func (f *deployment) storesValues() {
	c := f.members[0].values()
	c.createSecret("db", "secret", "")
	c.putParameter("db", "parameter", "Standard")
	for _, m := range f.members {
		m.values().wantSecret("db", "secret")
		m.values().wantParameter("db", "parameter")
	}
}
