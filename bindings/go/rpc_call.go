package aspen

// #include "bridge.h"
import "C"

import (
	"context"
	"strings"
	"unsafe"
)

// exchange makes a unary call. o may be nil. Without other options than FailFast, it allocates only the reply.
func (n *Node) exchange(ctx context.Context, target string, request apiRpcBody, o *CallOptions) (apiRpcBody, error) {
	ctx = asWaiter(ctx)
	usual := target != "" && len(target) <= C.ASPEN_GO_TARGET_BYTES_MAX && strings.IndexByte(target, 0) < 0
	if !usual || CallHeaders(ctx) != nil || o != nil && !o.isPlain() {
		if o == nil {
			o = &CallOptions{}
		}
		if o.Metadata != nil {
			return n.exchangeWithMetadata(ctx, target, request, o)
		}
		return apiRpcCall(ctx, n, target, request.data, request.encoding, o.withTrace(ctx), 0)
	}
	failFast := apiFlag(o != nil && o.FailFast)
	name := *(**C.char)(unsafe.Pointer(&target)) // unsafe.StringData needs Go 1.20
	op, err := n.run(ctx, func(queue *C.aspen_cq_t, tag C.uint64_t) C.aspen_go_started_t {
		return C.aspen_go_call(n.pointer, name, C.size_t(len(target)), first(request.data), C.size_t(len(request.data)),
			C.int32_t(request.encoding), timeout(ctx), failFast, queue, tag)
	})
	if err != nil {
		return apiRpcBody{}, err
	}
	defer op.recycle()
	return apiCopyRpcBody(op.result.body, nil), nil
}
