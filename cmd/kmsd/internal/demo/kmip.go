package demo

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"

	"github.com/kmsd/kmsd/service/kmipapi/kmipcert"
	"github.com/kmsd/kmsd/wire/admin"
)

// kmipClient names the sample KMIP client, its role and its group.
const kmipClient = "storage-gateway"

const kmipTrust = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"kmip.amazonaws.com"},"Action":"sts:AssumeRole"}]}`

// addKMIP adds a client and its objects, but only along with their key and role.
func (f *filler) addKMIP(ctx context.Context) error {
	if f.found {
		return nil
	}
	err := f.addKMIPClient(ctx)
	if refusedWith(err, "AlreadyExists") || refusedWith(err, "Conflict") { // the name or the group is taken
		return nil
	}
	for _, name := range []string{"database-dumps", "invoices", "order-exports"} {
		if err == nil {
			err = f.root.Write(ctx, admin.CreateKMIPObject, &admin.CreateKMIPObjectRequest{Client: kmipClient, Name: name})
		}
	}
	return err
}

// addKMIPClient discards the private key, so nobody can connect as the client.
func (f *filler) addKMIPClient(ctx context.Context) error {
	var key struct{ KeyMetadata struct{ ARN string } }
	if err := f.root.callKey(ctx, "alias/orders-database", keyCall{"DescribeKey", nil}, &key); err != nil {
		return err
	}
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return err
	}
	csr, err := kmipcert.NewRequest(private, f.account, kmipClient)
	if err != nil {
		return err
	}
	in := admin.CreateKMIPClientRequest{Name: kmipClient, Role: kmipClient, Key: key.KeyMetadata.ARN, Product: new("ceph-rgw"), CSR: csr}
	return f.root.Write(ctx, admin.CreateKMIPClient, &in)
}
