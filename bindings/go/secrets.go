//go:build cgo

package aspen

import (
	"context"
	"encoding/base64"
	"time"
)

// Secrets is a vault, which is used through its keepers (layers/secrets/README.md).
type Secrets struct {
	node  *Node
	vault string
	// Fingerprint, if set, makes calls refuse a vault that does not have it.
	Fingerprint string
}

// CertificateRequest asks for a certificate for a new key, or for the key and names of a CSR.
type CertificateRequest struct {
	CommonName string
	AltNames   []string      // further DNS names and IP addresses
	TTL        time.Duration // 0: the role's
	CSR        string
}

// Certificate is the result of Secrets.Issue. Its texts are PEM.
type Certificate struct {
	Certificate string `json:"certificate"`
	Chain       string `json:"chain"` // from the issuing CA up
	Serial      string `json:"serial"`
	Expires     int64  `json:"expires"`               // in seconds since 1970
	PrivateKey  string `json:"private_key,omitempty"` // empty for a CSR
}

// secretReply has the members of all replies that the methods below read.
type secretReply struct {
	Value      []byte `json:"value,omitempty"`
	Plaintext  []byte `json:"plaintext,omitempty"`
	Version    uint64 `json:"version,omitempty"`
	Ciphertext string `json:"ciphertext,omitempty"`
	Signature  string `json:"signature,omitempty"`
	Valid      bool   `json:"valid,omitempty"`
}

// Secrets gives access to a vault of secrets, transit keys and certificate authorities.
func (n *Node) Secrets(vault string) Secrets { return Secrets{node: n, vault: vault} }

// Call calls any method of the layer on this vault, such as "key_rotate". reply may be nil.
func (s Secrets) Call(ctx context.Context, method string, members map[string]any, reply any) error {
	request := make(map[string]any, len(members)+2)
	for name, value := range members {
		request[name] = value
	}
	request["vault"], request["fingerprint"] = s.vault, s.Fingerprint
	return Plugins{node: s.node, AutoLoad: true}.Call(ctx, "secrets."+method, request, reply)
}

func (s Secrets) ask(ctx context.Context, method string, members map[string]any) (secretReply, error) {
	var reply secretReply
	err := s.Call(ctx, method, members, &reply)
	return reply, err
}

// secretBytes encodes a nil slice as empty, not as null.
func secretBytes(data []byte) string { return base64.StdEncoding.EncodeToString(data) }

// Get returns a secret's latest value. Errors: ErrNotFound, also if that version is deleted.
func (s Secrets) Get(ctx context.Context, name string) ([]byte, error) {
	return s.GetVersion(ctx, name, 0)
}

// GetVersion returns one version of a secret; 0 is the latest.
func (s Secrets) GetVersion(ctx context.Context, name string, version uint64) ([]byte, error) {
	reply, err := s.ask(ctx, "get", map[string]any{"name": name, "version": version})
	return reply.Value, err
}

// Put writes a new version of a secret, and returns its number.
func (s Secrets) Put(ctx context.Context, name string, value []byte) (uint64, error) {
	reply, err := s.ask(ctx, "put", map[string]any{"name": name, "value": secretBytes(value)})
	return reply.Version, err
}

// PutIf is Put, but fails with ErrFenced unless version is the current one, which is 0 at first.
func (s Secrets) PutIf(ctx context.Context, name string, value []byte, version uint64) (uint64, error) {
	reply, err := s.ask(ctx, "put", map[string]any{"name": name, "value": secretBytes(value), "cas": version})
	return reply.Version, err
}

// Encrypt encrypts with a transit key. Decrypt needs the same associated text, which may be empty.
func (s Secrets) Encrypt(ctx context.Context, key string, plaintext []byte, associated string) (string, error) {
	members := map[string]any{"name": key, "plaintext": secretBytes(plaintext), "context": associated}
	reply, err := s.ask(ctx, "encrypt", members)
	return reply.Ciphertext, err
}

// Decrypt fails with ErrInvalidArgument if the ciphertext is damaged, or has another key or associated text.
func (s Secrets) Decrypt(ctx context.Context, key, ciphertext, associated string) ([]byte, error) {
	reply, err := s.ask(ctx, "decrypt", map[string]any{"name": key, "ciphertext": ciphertext, "context": associated})
	return reply.Plaintext, err
}

// Sign signs with an Ed25519 transit key.
func (s Secrets) Sign(ctx context.Context, key string, data []byte) (string, error) {
	reply, err := s.ask(ctx, "sign", map[string]any{"name": key, "data": secretBytes(data)})
	return reply.Signature, err
}

// Verify reports whether Sign made the signature for this data.
func (s Secrets) Verify(ctx context.Context, key string, data []byte, signature string) (bool, error) {
	reply, err := s.ask(ctx, "verify", map[string]any{"name": key, "data": secretBytes(data), "signature": signature})
	return reply.Valid, err
}

// Issue gets a certificate under a role.
func (s Secrets) Issue(ctx context.Context, role string, r CertificateRequest) (Certificate, error) {
	members := map[string]any{"name": role, "alt_names": r.AltNames, "csr": r.CSR}
	if r.CommonName != "" {
		members["common_name"] = r.CommonName
	}
	if r.TTL != 0 {
		members["ttl"] = int64(r.TTL / time.Second)
	}
	var reply Certificate
	err := s.Call(ctx, "issue", members, &reply)
	return reply, err
}
