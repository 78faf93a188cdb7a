//go:build cgo

package aspen

import (
	"context"
	"fmt"
	"math"
)

// NeedAll makes CallAll wait for every provider.
const NeedAll = 0

// A Reply is what one provider answered to CallAll.
type Reply struct {
	Node string
	Body Body
	Err  error // what Call would have returned

	Headers, Trailers map[string]string // also of a failure; nil if there are none

	MaybeIncomplete bool // the members did not answer in time, so the list may lack new providers
}

// CallAll calls every provider of "service.method" that matches the options' Tags and Where. With NeedAll it returns each
// one's body or error; a late provider's error is ErrDeadlineExceeded. Otherwise it returns the first need bodies and
// cancels the other calls, or fails as Call does when too many have failed.
func (n *Node) CallAll(ctx context.Context, target string, request any, need int, o CallOptions) ([]Reply, error) {
	return interceptCall(ctx, n, OperationCallAll, target, o, func(ctx context.Context, o CallOptions) ([]Reply, error) {
		return n.callAll(ctx, target, request, need, o)
	})
}

func (n *Node) callAll(ctx context.Context, target string, request any, need int, o CallOptions) ([]Reply, error) {
	if need < 0 || need > math.MaxInt32 {
		return nil, localError(ErrInvalidArgument, fmt.Sprintf("need is %d; pass NeedAll or a number of replies", need))
	}
	if o.Metadata != nil {
		return nil, localError(ErrInvalidArgument, "CallAll takes no Metadata; each Reply has its Headers and Trailers")
	}
	body, err := encodeBody(request)
	if err != nil {
		return nil, err
	}
	answers, err := apiRpcCallAll(ctx, n, target, body.data, body.encoding, uint32(need), o.withTrace(ctx), 0)
	if err != nil {
		return nil, err
	}
	replies := make([]Reply, len(answers))
	for i, answer := range answers {
		replies[i].Node, replies[i].MaybeIncomplete = answer.node, answer.maybeIncomplete
		replies[i].Headers, replies[i].Trailers = answer.headers, answer.trailers
		if answer.code == 0 {
			replies[i].Body = toBody(apiRpcBody{answer.data, answer.encoding})
			continue
		}
		failed := replyError(ctx, answer)
		if failed.Code == ErrCancelled { // the whole call was
			failed.Applied = AppliedMaybe
			return nil, failed
		}
		replies[i].Err = failed
	}
	return replies, nil
}

func replyError(ctx context.Context, answer apiRpcReply) *Error {
	err := &Error{Code: Code(answer.code), Message: answer.message, Retryable: answer.retryable}
	err.RemoteMessage = answer.remoteMessage
	err.setMetadata(answer.headers, answer.trailers)
	if answer.maybeApplied {
		err.Applied = AppliedMaybe
	}
	return completeError(ctx, err, uint64(answer.applicationStatus))
}
