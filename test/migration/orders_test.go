//go:build slow

package migration

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/kmsd/kmsd/test/kit/realcluster"
	"github.com/kmsd/kmsd/test/kit/testport"
)

// The orders that exist before the move. The running service rewrites those before firstQuietOrder.
const (
	firstOrder      = 1 << 53 // a float64 would round the IDs
	firstQuietOrder = firstOrder + 20
	lastOrder       = firstOrder + 499
)

type database struct {
	name string // its heading in the page
	// client runs SQL. blob is the binary type, and hex the format that prints such a column.
	client, blob, hex string
	// badJSON is its error for half a line.
	badJSON string
}

var databases = []database{
	{"PostgreSQL", "psql -XAtc", "bytea", "encode(%s, 'hex')", "invalid input syntax for type json"},
	{"SQLite", "sqlite3 -cmd '.timeout 300000' shop.db", "blob", "hex(%s)", "malformed JSON"},
}

func (o *operator) query(db database, sql string) string {
	return o.run(fmt.Sprintf("%s %q", db.client, sql))
}

func (o *operator) startPostgreSQL() {
	port := strconv.Itoa(testport.Row(o, 1))
	realcluster.StartPostgreSQL(o, port, "CREATE ROLE shop SUPERUSER LOGIN PASSWORD 'test'")
	o.env = append(o.env, "PGHOST=127.0.0.1", "PGPORT="+port, "PGUSER=shop", "PGPASSWORD=test", "PGDATABASE=postgres")
}

// createOrders fills both databases through AWS. Order 0 has no ciphertext.
func (s *shop) createOrders() {
	s.startPostgreSQL()
	for _, db := range databases {
		s.query(db, fmt.Sprintf("create table orders (id bigint primary key, revision int, dek %s, body %[1]s)", db.blob))
		s.query(db, "insert into orders (id) values (0)")
	}
	s.writeOrders(firstOrder, lastOrder)
	for _, db := range databases {
		forms := map[string]bool{}
		for _, r := range s.rows(db) {
			forms[fmt.Sprintf("%.6s %d", base64.StdEncoding.EncodeToString(r.dek), len(r.dek))] = true
		}
		if got := slices.Sorted(maps.Keys(forms)); !slices.Equal(got, []string{"AQECAH 184", "AQICAH 184", "AQIDAH 184"}) {
			s.Fatalf("the prefixes and sizes in %s are not AWS's: %q", db.name, got)
		}
	}
}

type row struct {
	revision
	dek, body []byte
}

// rows returns the orders that have a ciphertext, by ID.
func (s *shop) rows(db database) map[int64]row {
	decode := func(text string) []byte {
		data, err := hex.DecodeString(text)
		check(s.T, err)
		return data
	}
	columns := fmt.Sprintf("id, revision, "+db.hex+", "+db.hex, "dek", "body")
	rows := map[int64]row{}
	for line := range strings.FieldsSeq(s.query(db, "select "+columns+" from orders where dek is not null")) {
		fields := strings.Split(line, "|")
		r := row{revision{s.number(fields[0]), s.number(fields[1])}, decode(fields[2]), decode(fields[3])}
		rows[r.order] = r
	}
	return rows
}

// read decrypts a row as one side's user.
func (r row) read(at *side, user string) (string, error) {
	var key struct{ Plaintext []byte }
	in := input{"CiphertextBlob": r.dek, "EncryptionContext": input{"order": fmt.Sprint(r.order)}}
	if err := at.callAs(user, "kms:Decrypt", in, &key); err != nil {
		return "", err
	}
	block, err := aes.NewCipher(key.Plaintext)
	if err != nil {
		return "", err
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return "", err
	}
	text, err := aead.Open(nil, make([]byte, aead.NonceSize()), r.body, nil)
	return string(text), err
}

// wantOrders checks that no reported write is missing, and that the new side alone decrypts each row to its text.
func (s *shop) wantOrders(db database) {
	reported := s.ledger(db)
	rows := s.rows(db)
	for write := range reported {
		if rows[write.order].number < write.number {
			s.Fatalf("%s has lost %+v", db.name, write)
		}
	}
	s.wantTraffic("reading the table") // by then, the service has reported all of these rows
	texts := s.ledger(db)
	for _, r := range rows {
		got, err := r.read(s.to, "shop")
		if err != nil || got != texts[r.revision] {
			s.Fatalf("%s: %+v is %q, %v, want %q", db.name, r.revision, got, err, texts[r.revision])
		}
	}
}
