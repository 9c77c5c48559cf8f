package testkit

import (
	"context"
	"crypto/ecdsa"
	"encoding/binary"
	"errors"
	"io"
	"time"

	"github.com/fxamacker/cbor/v2"

	"github.com/kmsd/kmsd/cluster/trust"
)

// A JoinRequest is a kmsd-join/1 request from a client without a member's certificate. Without a Key, it
// only asks whether NodeID was removed.
type JoinRequest struct {
	NodeID string
	Key    *ecdsa.PrivateKey
	// Token is the text of a join token; "" for none.
	Token string
	// Refresh asks for the current members, as a member does after being offline.
	Refresh bool
}

// A Reply is what a member answered. A refusal has a Code and nothing else.
type Reply struct {
	Code        string            `cbor:"1,keyasint"`
	Message     string            `cbor:"2,keyasint"`
	ClusterID   string            `cbor:"3,keyasint"`
	Certificate []byte            `cbor:"4,keyasint"`
	Authorities [][]byte          `cbor:"5,keyasint"`
	Peers       []cbor.RawMessage `cbor:"6,keyasint"`
	Root        []byte            `cbor:"7,keyasint"`
	Statement   []byte            `cbor:"8,keyasint"` // of removal
}

// Discloses reports whether a reply reveals anything about the cluster other than a removal statement.
func (r *Reply) Discloses() bool {
	return r.ClusterID != "" || len(r.Certificate)+len(r.Authorities)+len(r.Peers)+len(r.Root) > 0
}

// SendJoin sends a join request to the member at addr, whose CA has the public key hash pin.
func SendJoin(ctx context.Context, addr string, pin [32]byte, p JoinRequest) (*Reply, error) {
	g, err := dial(ctx, trust.JoinClient(pin, nil, time.Now), addr)
	if err != nil {
		return nil, err
	}
	defer g.Close()
	message, err := p.encode(g)
	if err != nil {
		return nil, err
	}
	return g.sendJoin(message)
}

func (p *JoinRequest) encode(g *PeerConn) ([]byte, error) {
	fields := map[int]any{1: p.NodeID, 6: "127.0.0.1:1", 7: "127.0.0.1:2", 8: 1}
	if p.Key == nil {
		return cbor.Marshal(fields)
	}
	csr, err := trust.NewRequest(p.Key)
	if err != nil {
		return nil, err
	}
	keyProof, err := trust.ProveKey(p.Key, g.c.ConnectionState(), csr, p.NodeID)
	if err != nil {
		return nil, err
	}
	fields[3], fields[5] = csr, keyProof
	if p.Refresh {
		fields[9] = true
	}
	if p.Token == "" {
		return encodeStrictly(fields)
	}
	token, err := trust.ParseToken(p.Token)
	if err != nil {
		return nil, err
	}
	proof, err := token.Prove(g.c.ConnectionState(), csr, p.NodeID)
	if err != nil {
		return nil, err
	}
	fields[2], fields[4] = token.ID, proof
	return encodeStrictly(fields)
}

func encodeStrictly(fields map[int]any) ([]byte, error) {
	mode, err := cbor.CoreDetEncOptions().EncMode()
	if err != nil {
		return nil, err
	}
	return mode.Marshal(fields)
}

// sendJoin sends a length-prefixed message and reads the reply.
func (g *PeerConn) sendJoin(message []byte) (*Reply, error) {
	if err := g.c.SetDeadline(time.Now().Add(exchangeTimeout)); err != nil {
		return nil, err
	}
	frame := append(Length(uint32(len(message))), message...)
	_, unsent := g.c.Write(frame)
	head := make([]byte, 4)
	if _, err := io.ReadFull(g.c, head); err != nil {
		return nil, markRejected(errors.Join(err, unsent))
	}
	body := make([]byte, binary.BigEndian.Uint32(head))
	if _, err := io.ReadFull(g.c, body); err != nil {
		return nil, err
	}
	reply := new(Reply)
	return reply, cbor.Unmarshal(body, reply)
}

// DialJoin connects to the cluster port at addr over kmsd-join/1, and asks nothing yet.
func DialJoin(ctx context.Context, addr string) (*PeerConn, error) {
	return dial(ctx, trust.AskClient(time.Now), addr)
}
