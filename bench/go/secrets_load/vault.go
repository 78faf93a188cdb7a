package main

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"time"
)

type object = map[string]any

type vaultReply struct {
	Keys      []string
	RootToken string `json:"root_token"`
	Data      struct {
		Data        struct{ Value string }
		Ciphertext  string
		Plaintext   []byte
		Certificate string
	}
}

type hashicorpVault struct {
	client *http.Client
	token  string
}

func (v *hashicorpVault) try(method, path string, body object) (reply vaultReply, err error) {
	var content io.Reader
	if body != nil {
		content = bytes.NewReader(must(json.Marshal(body)))
	}
	request := must(http.NewRequest(method, "https://"+*address+"/v1/"+path, content))
	request.Header.Set("X-Vault-Token", v.token)
	response, err := v.client.Do(request)
	if err != nil {
		return reply, err
	}
	defer response.Body.Close()
	text := must(io.ReadAll(response.Body))
	if response.StatusCode >= 300 {
		return reply, fmt.Errorf("%s: %s: %s", path, response.Status, text)
	}
	if len(text) > 0 {
		err = json.Unmarshal(text, &reply)
	}
	return reply, err
}

// once repeats a step of the set-up until Vault is ready for it.
func (v *hashicorpVault) once(method, path string, body object) vaultReply {
	for end := time.Now().Add(50 * time.Second); ; time.Sleep(100 * time.Millisecond) {
		reply, err := v.try(method, path, body)
		if err == nil {
			return reply
		}
		if time.Now().After(end) {
			log.Fatal(err)
		}
	}
}

func openVault() system {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(*certificate)))
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, MaxIdleConnsPerHost: 2 * *inFlight}
	v := &hashicorpVault{client: &http.Client{Transport: transport}}
	made := v.once("PUT", "sys/init", object{"secret_shares": 1, "secret_threshold": 1})
	v.once("PUT", "sys/unseal", object{"key": made.Keys[0]})
	v.token = made.RootToken
	v.once("GET", "sys/health", nil)
	switch *work {
	case "encrypt":
		v.once("POST", "sys/mounts/transit", object{"type": "transit"})
	case "issue":
		v.once("POST", "sys/mounts/pki", object{"type": "pki"})
		v.once("POST", "pki/root/generate/internal", object{"common_name": "Root", "key_type": "ec"})
		v.once("POST", "pki/roles/web",
			object{"allowed_domains": "a.test", "allow_bare_domains": true, "key_type": "ec", "ttl": "24h"})
	default:
		v.once("POST", "sys/mounts/kv", object{"type": "kv", "options": object{"version": "2"}})
		v.once("GET", "kv/config", nil)
	}
	if *audit != "" {
		v.once("PUT", "sys/audit/file", object{"type": "file", "options": object{"file_path": *audit}})
	}
	return v
}

func (v *hashicorpVault) get(name string) []byte {
	return []byte(must(v.try("GET", "kv/data/"+name, nil)).Data.Data.Value)
}

func (v *hashicorpVault) put(name string) {
	must(v.try("POST", "kv/data/"+name, object{"data": object{"value": string(value)}}))
}

func (v *hashicorpVault) encrypt() string {
	return must(v.try("POST", "transit/encrypt/k", object{"plaintext": value})).Data.Ciphertext
}

func (v *hashicorpVault) decrypt(ciphertext string) []byte {
	return must(v.try("POST", "transit/decrypt/k", object{"ciphertext": ciphertext})).Data.Plaintext
}

func (v *hashicorpVault) issue() string {
	return must(v.try("POST", "pki/issue/web", object{"common_name": "a.test"})).Data.Certificate
}
