//go:build cgo

package aspen

import (
	"context"
	"errors"
)

// Encode returns a value as the data of a message, a queue item, a log record or a blob: a []byte as it is, anything
// else as JSON. If the value would not arrive as it is, the error is ErrInvalidArgument with a *FieldError.
func Encode(value any) ([]byte, error) {
	body, err := encodeBody(value)
	return body.data, err
}

// Decode returns the value that Encode made data from. If it does not fit T, the error is ErrBadRequest with a
// *FieldError. A field is required unless it is a pointer, an interface or tagged omitempty.
func Decode[T any](data []byte) (value T, err error) {
	if _, raw := any(&value).(*[]byte); raw {
		return decodeRequest[T](apiRpcBody{data, apiEncodingRaw})
	}
	return decodeRequest[T](apiRpcBody{data, apiEncodingJson})
}

func decodeBody[T any](body Body) (T, error) {
	if body.JSON {
		return decodeRequest[T](apiRpcBody{body.Data, apiEncodingJson})
	}
	return decodeRequest[T](apiRpcBody{body.Data, apiEncodingRaw})
}

// BodyAs is Decode for a reply or one of its parts. Its error is maybe applied, because the handler has run.
func BodyAs[T any](body Body) (T, error) {
	value, err := decodeBody[T](body)
	var failed *Error
	if errors.As(err, &failed) {
		failed.Applied = AppliedMaybe
	}
	return value, err
}

// CallAs is Node.CallWith for a reply of type Reply, which is checked as Decode does.
func CallAs[Reply any](ctx context.Context, node *Node, target string, request any,
	options ...CallOptions) (reply Reply, err error) {
	var body Body
	if err := node.CallWith(ctx, target, request, &body, lastOrZero(options)); err != nil {
		return reply, err
	}
	return replyAs[Reply](body)
}

// replyAs is BodyAs for a body that cannot be a handler's request.
func replyAs[T any](body Body) (T, error) {
	value, err := BodyAs[T](body)
	var failed *Error
	if errors.As(err, &failed) {
		failed.nested = true
	}
	return value, err
}

// ResultAs is Job.Result for a result of type T, which is checked as Decode does.
func ResultAs[T any](ctx context.Context, job *Job) (result T, err error) {
	var body Body
	if err := job.Result(ctx, &body); err != nil {
		return result, err
	}
	return replyAs[T](body)
}

// TypedJob makes a handler for Jobs.Worker. A payload that does not fit P fails the job without further attempts.
func TypedJob[P, R any](
	handle func(ctx context.Context, attempt *JobAttempt, payload P) (R, error),
) func(context.Context, *JobAttempt) (any, error) {
	return withPayload(handle, func(attempt *JobAttempt) Body { return attempt.Payload })
}

// TypedWorkflow is TypedJob for Jobs.Workflow.
func TypedWorkflow[P, R any](
	handle func(ctx context.Context, flow *Workflow, payload P) (R, error),
) func(context.Context, *Workflow) (any, error) {
	return withPayload(handle, func(flow *Workflow) Body { return flow.Payload })
}

func withPayload[A, P, R any](handle func(context.Context, A, P) (R, error),
	payloadOf func(A) Body) func(context.Context, A) (any, error) {
	if handle == nil {
		return nil
	}
	return func(ctx context.Context, attempt A) (any, error) {
		payload, err := decodeBody[P](payloadOf(attempt))
		if err != nil {
			return nil, err
		}
		return handle(ctx, attempt, payload)
	}
}

// decodeStep fails for good, because a replay would find the same value.
func decodeStep(body Body, into any) error {
	if err := body.Decode(into); err != nil {
		return &PermanentError{err}
	}
	return nil
}

// isPermanentPayload reports whether another attempt would fail on the same value. Another handler's reply may be
// different then.
func isPermanentPayload(err error) bool {
	var failed *Error
	var field *FieldError
	return errors.As(err, &failed) && failed.Applied == AppliedNo && errors.As(failed, &field)
}
