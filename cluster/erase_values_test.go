package cluster_test

import (
	"crypto/rand"
	"errors"
	"testing"

	"github.com/kmsd/kmsd/fsm"
)

func TestDeletedValuesAreGoneFromEveryDisk(t *testing.T) {
	secret := fsm.Secret{Account: account, Region: region, Name: "db", Suffix: "AbCd12"}
	parameter := fsm.ParameterID{Account: account, Region: region, Path: "db"}
	for name, commands := range map[string]func(value []byte) (write, remove fsm.Args){
		"secret": func(value []byte) (write, remove fsm.Args) {
			version := &fsm.SecretVersion{ID: "v1", Ciphertext: value, Keys: []fsm.WrappedKey{{KeyARN: "key", Blob: []byte{1}}}}
			return &fsm.SetSecret{Secret: secret, Version: version}, &fsm.DestroySecret{Secret: secret.Ref()}
		},
		"parameter": func(value []byte) (write, remove fsm.Args) {
			version := fsm.ParameterVersion{ParameterID: parameter, Number: 1, Type: "String", Value: value}
			return &fsm.PutParameter{Name: "db", Version: version}, &fsm.DeleteParameters{IDs: []fsm.ParameterID{parameter}}
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := &tracedSecret{sealed: []byte(rand.Text())}
			write, remove := commands(d.sealed)
			simulate(t, func(t *testing.T) { wantErased(t, d, write, remove) })
		})
	}
}

// wantErased checks that the first command puts a secret on three disks, and the second removes it.
func wantErased(t *testing.T, d *tracedSecret, write, remove fsm.Args) {
	c := newCluster(t, 3, purgeImmediately)
	c.ready()
	index := c.apply(1, write)
	d.trace(c)
	for i, n := range c.nodes {
		if err := errors.Join(n.WaitApplied(t.Context(), index), n.Snapshot(t.Context())); err != nil {
			t.Fatal(err)
		}
		c.wantOnDisk(i, d)
	}
	index = c.apply(1, remove)
	for i := range c.nodes {
		c.awaitPurged(i, index)
		c.wantGone(i, d)
	}
}
