package aspen

// #include "bridge.h"
import "C"

import (
	"context"
	"unsafe"
)

// Sign signs up to 4 MiB with this node's key, for VerifySignature with the same purpose.
func (n *Node) Sign(ctx context.Context, purpose string, data []byte) ([]byte, error) {
	return apiSign(ctx, n, purpose, data)
}

// VerifySignature reports whether Sign on that node made signature for this purpose and data. It is false for a
// malformed argument too.
func VerifySignature(nodeID, purpose string, data, signature []byte) bool {
	var in apiInputs
	cNodeID, cPurpose := in.text("nodeID", nodeID), in.text("purpose", purpose)
	return in.err == nil && C.aspen_verify_signature(cNodeID, cPurpose, unsafe.Pointer(&lend(data)[0]), C.size_t(len(data)),
		unsafe.Pointer(&lend(signature)[0]), C.size_t(len(signature))) != 0
}
