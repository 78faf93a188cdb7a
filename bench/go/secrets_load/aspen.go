package main

import (
	"aspen"
	"context"
)

var ctx = context.Background()

type aspenVault struct{ aspen.Secrets }

func openAspen() system {
	vault := must(aspen.Connect(ctx, "")).Secrets("bench")
	check(vault.Call(ctx, "ca_create", object{"name": "root", "common_name": "Root"}, nil))
	check(vault.Call(ctx, "role_put", object{"name": "web", "ca": "root", "domains": []string{"a.test"}}, nil))
	return aspenVault{vault}
}

func (v aspenVault) get(name string) []byte { return must(v.Get(ctx, name)) }

func (v aspenVault) put(name string) { must(v.Put(ctx, name, value)) }

func (v aspenVault) encrypt() string { return must(v.Encrypt(ctx, "k", value, "")) }

func (v aspenVault) decrypt(ciphertext string) []byte {
	return must(v.Decrypt(ctx, "k", ciphertext, ""))
}

func (v aspenVault) issue() string {
	return must(v.Issue(ctx, "web", aspen.CertificateRequest{CommonName: "a.test"})).Certificate
}
