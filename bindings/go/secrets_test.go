package aspen

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"
)

func TestAVaultKeepsSecretsEncryptsSignsAndIssues(t *testing.T) {
	ctx := background(t)
	vault := embedded(t).Secrets("v")
	call := func(method string, members map[string]any) (reply map[string]any) {
		wantEqual(t, vault.Call(ctx, method, members, &reply), nil)
		return reply
	}
	wantEqual(t, vault.Call(ctx, "serve", map[string]any{"key": call("init", nil)["key"]}, nil), nil)
	wantEqual(t, []uint64{must(vault.PutIf(ctx, "a", []byte{0, 255}, 0)), must(vault.Put(ctx, "a", nil))}, []uint64{1, 2})
	wantEqual(t, must(vault.GetVersion(ctx, "a", 1)), []byte{0, 255})
	wantEqual(t, len(must(vault.Get(ctx, "a"))), 0)
	_, err := vault.PutIf(ctx, "a", nil, 0)
	wantCode(t, err, ErrFenced)

	tea := []byte("tea")
	wantEqual(t, must(vault.Decrypt(ctx, "k", must(vault.Encrypt(ctx, "k", tea, "c")), "c")), tea)
	signature := must(vault.Sign(ctx, "s", tea))
	wantEqual(t, must(vault.Verify(ctx, "s", tea, signature)), true)
	wantEqual(t, must(vault.Verify(ctx, "s", nil, signature)), false)

	call("ca_create", map[string]any{"name": "root", "common_name": "Root"})
	call("role_put", map[string]any{"name": "web", "ca": "root", "domains": []string{"a.test"}})
	issued := must(vault.Issue(ctx, "web", CertificateRequest{CommonName: "a.test", TTL: time.Hour}))
	pair := must(tls.X509KeyPair([]byte(issued.Certificate), []byte(issued.PrivateKey)))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(issued.Chain))
	must(must(x509.ParseCertificate(pair.Certificate[0])).Verify(x509.VerifyOptions{Roots: roots, DNSName: "a.test"}))
}
